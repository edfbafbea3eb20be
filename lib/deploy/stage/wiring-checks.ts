/** Checks that a stage's functions, schedules, alarms and push targets reach each other. They only read. */

import { explainMisfit, rejectWrappedResult } from '../../cli/shared/foreign-responses.ts';
import { signedFetch } from '../../client/aws.ts';
import { connect } from '../../client/connect.ts';
import { parseTarget } from '../../core/push/parse-target.ts';
import { checkFunction, matches } from '../../protocols/http/push/allowed-targets.ts';
import { asFields } from '../../wire/fields.ts';
import { functionChecks, runnable, WITHOUT_ASSIST } from './function-checks.ts';
import {
  ASSIST_CALLERS,
  check,
  type Finding,
  failed,
  notRun,
  type Outcome,
  passed,
  REPAIR,
  REQUIRED_FUNCTIONS,
  type Stage,
  warning,
} from './stage.ts';

/** The line that each scheduled function logs at the end of a run. */
const RUN_EVENTS = { deliver: 'delivered', maintain: 'maintained' };
const RUN_AGE_MS_MAX = 5 * 60_000;
const WAKES = { deliver: ['api', 'maintain', 'push'], push: REQUIRED_FUNCTIONS };

interface Target {
  readonly owner: string;
  readonly function: string;
  readonly timeout?: string;
}

/** `token` is for a stage whose URL takes tokens. */
export async function* wiringChecks(stage: Stage, token?: string): AsyncGenerator<Finding> {
  const own = (name: string) => `${stage.name}-${name}`;
  yield* functionChecks(stage);
  for (const [name, event] of Object.entries(RUN_EVENTS)) {
    yield check(`schedule ${name}`, () => schedule(stage, own(name)));
    yield check(`last run of ${name}`, () => lastRun(stage, own(name), event));
  }
  for (const [callee, callers] of Object.entries(WAKES))
    yield check(`waking ${callee}`, () => mayInvoke(stage, callers, own(callee)));
  yield check('sharing work', () => sharing(stage));
  yield check('alarm subscriber', () => subscriber(stage));
  const targets: Target[] = [];
  yield check('API and targets', () => listTargets(stage, token, targets));
  for (const target of targets) yield* targetChecks(stage, target);
}

async function schedule(stage: Stage, name: string): Promise<Outcome> {
  const { account } = stage;
  await stage.require(name);
  const listed = await account.json<{ RuleNames?: string[] }>('events', 'ListRuleNamesByTarget', {
    TargetArn: stage.functionArn(name),
  });
  let outcome = failed(`no schedule invokes ${name}`, `create its rule again: ${REPAIR}`);
  for (const Name of listed?.RuleNames ?? []) {
    const rule = await account.json<Record<string, string>>('events', 'DescribeRule', { Name });
    const { State, Arn = '', ScheduleExpression } = rule ?? {};
    if (!ScheduleExpression) continue;
    if (State === 'DISABLED')
      outcome = failed(
        `the schedule of ${name} is disabled`,
        `unless you are restoring the table, deploy with schedules: true, or run aws events enable-rule --name ${Name} --region ${account.region}`,
      );
    else if (await admits(stage, name, { principal: 'events.amazonaws.com', source: Arn }))
      return passed(ScheduleExpression);
    else
      outcome = failed(
        `the schedule has no permission to invoke ${name}`,
        `aws lambda add-permission --function-name ${name} --statement-id schedule --action lambda:InvokeFunction --principal events.amazonaws.com --source-arn ${Arn} --region ${account.region}`,
      );
  }
  return outcome;
}

/** Whether the function's own policy lets the principal invoke it. */
async function admits(
  stage: Stage,
  name: string,
  { principal, source = '' }: { principal: string; source?: string },
): Promise<boolean> {
  const patterns = await stage.allowedSources(name, principal);
  return patterns.some((pattern) => matches(pattern, source));
}

async function lastRun(stage: Stage, name: string, event: string): Promise<Outcome> {
  const { LastModified } = (await stage.require(name)).Configuration;
  const startTime = Date.now() - RUN_AGE_MS_MAX;
  let lastMs = 0;
  for (const { timestamp, message } of await stage.logged(name, event, startTime))
    if (message.includes(`"event":"${event}"`)) lastMs = Math.max(lastMs, timestamp);
  if (lastMs > 0) return passed(`finished at ${new Date(lastMs).toISOString()}`);
  if (Date.parse(LastModified) > startTime)
    return notRun(`${name} was just deployed; check again in five minutes`);
  return failed(
    `${name} has finished no run for five minutes`,
    `check its schedule and its throttles, and read the log /aws/lambda/${name}`,
  );
}

/** Messages that `assist` releases can have a push target, so it also wakes `push`. */
async function sharing(stage: Stage): Promise<Outcome> {
  if (!(await stage.usesAssist())) return WITHOUT_ASSIST;
  const outcome = await mayInvoke(stage, ASSIST_CALLERS, `${stage.name}-assist`);
  if (outcome.status !== 'passed') return outcome;
  return (await refusal(stage, 'assist', `${stage.name}-push`)) ?? outcome;
}

async function mayInvoke(stage: Stage, callers: readonly string[], name: string): Promise<Outcome> {
  for (const caller of callers) {
    const outcome = await refusal(stage, caller, name);
    if (outcome) return outcome;
  }
  if (isOwn(stage, stage.functionArn(name)))
    return passed(`${callers.join(', ')} may invoke ${name}`);
  return notRun(`the role allows it, but the other account must also grant access to ${name}`);
}

async function refusal(stage: Stage, caller: string, name: string): Promise<Outcome | undefined> {
  const arn = stage.functionArn(name);
  const { Role } = (await stage.require(`${stage.name}-${caller}`)).Configuration;
  const result = await stage.simulate(Role, 'lambda:InvokeFunction', arn);
  if (result === undefined) return failed(`${Role} does not exist`, `create it again: ${REPAIR}`);
  const [decision] = result('EvalDecision');
  if (decision === 'allowed') return undefined;
  const fix = `allow lambda:InvokeFunction on ${arn} for ${Role}`;
  // The simulation lacks the context of a real request, on which such policies often depend.
  if (result('AllowedByOrganizations').includes('false'))
    return warning(`a service control policy may keep ${caller} from invoking ${name}`, fix);
  const detail = `${caller} has no permission to invoke ${name}`;
  if (decision === 'explicitDeny' || result('AllowedByPermissionsBoundary').includes('false'))
    return failed(detail, `${fix}; a Deny or its permissions boundary forbids it`);
  const isAdmitted = isOwn(stage, arn) && (await admits(stage, name, { principal: Role }));
  return isAdmitted ? undefined : failed(detail, fix);
}

const isOwn = (stage: Stage, arn: string) => arn.split(':')[4] === stage.accountId;

async function subscriber(stage: Stage): Promise<Outcome> {
  const TopicArn = stage.arn('sns', `${stage.name}-alarms`);
  const listed = await stage.account.query('sns', 'ListSubscriptionsByTopic', { TopicArn });
  if (listed === undefined)
    return failed(`${TopicArn} does not exist`, `create it again: ${REPAIR}`);
  const { length } = listed('SubscriptionArn').filter((arn) => arn.startsWith('arn:'));
  if (length > 0) return passed(`${length} confirmed`);
  return warning(
    'the alarm topic has no confirmed subscriber, so alarms notify no one',
    `run aws sns subscribe --topic-arn ${TopicArn} --protocol email --notification-endpoint ADDRESS --region ${stage.account.region}, and confirm the email`,
  );
}

async function listTargets(
  stage: Stage,
  token: string | undefined,
  targets: Target[],
): Promise<Outcome> {
  const { url, isSigned } = (await stage.url()) ?? {};
  if (url === undefined)
    return failed(`${stage.name}-api has no Function URL`, `create it again: ${REPAIR}`);
  const send = isSigned ? signedFetch(stage.account.config) : fetch;
  const client = connect({
    url,
    fetch: async (input, init) => rejectWrappedResult(await send(input, init)),
    ...(!isSigned && token && { token }),
    onRetry({ error, failures }) {
      if (failures >= 3) throw error;
    },
  });
  try {
    targets.push(...functionTargets(await client.definitions.export()));
    return passed(`the API responds; function targets: ${targets.length}`);
  } catch (error) {
    const { status, message } = asFields(explainMisfit(error, [url]));
    if (status !== 401 && status !== 403)
      return failed(String(message), `read the log /aws/lambda/${stage.name}-api`);
    return notRun(
      isSigned
        ? "your credentials need the stage's client policy"
        : 'needs a --token that may export definitions',
    );
  }
}

function functionTargets(definitions: string): Target[] {
  const { groups, queues } = JSON.parse(definitions);
  return [...groups, ...queues].flatMap(({ name, stream, super_stream, push }) => {
    const owner = [stream ?? super_stream, name].filter(Boolean).join('/');
    return push?.function ? { ...push, owner } : [];
  });
}

async function* targetChecks(stage: Stage, target: Target): AsyncGenerator<Finding> {
  // The list decides in which account a plain name is called.
  const listed = async () => {
    const functions =
      (await stage.variable('VARVE_PUSH_FUNCTIONS'))?.split(',').filter(Boolean) ?? [];
    const checked = checkFunction(target.function, { functions, region: stage.account.region });
    return checked.kind === 'ok' ? checked.name : undefined;
  };
  const name = (await listed().catch(() => undefined)) ?? target.function;
  yield check(`target ${target.owner}`, () =>
    runnable(stage, name, 'deploy it, or choose another function with varve push set'),
  );
  yield check(`permission of ${target.owner}`, async () =>
    (await listed())
      ? mayInvoke(stage, ['push'], name)
      : failed(
          `push has no permission to invoke ${name}`,
          `add ${stage.functionArn(name)} to the stage setting push_functions, and deploy`,
        ),
  );
  yield check(`timeout of ${target.owner}`, async () => {
    const { Timeout } = (await stage.require(name)).Configuration;
    const parsed = parseTarget({ function: name, timeout: target.timeout });
    if (parsed.kind !== 'ok') return notRun(parsed.reason);
    const seconds = parsed.target.timeoutMs / 1_000;
    const detail = `the target's timeout is ${seconds} s, and that of ${name} is ${Timeout} s`;
    if (seconds >= Timeout) return passed(detail);
    const timeout = `${Timeout + 5}s`;
    const canRaise = parseTarget({ function: name, timeout }).kind === 'ok';
    return failed(
      `${detail}, so a slow call is repeated while it still runs`,
      `${canRaise ? `raise it with varve push update --timeout ${timeout}, or ` : ''}lower the function's to ${Math.floor(seconds)} s`,
    );
  });
}
