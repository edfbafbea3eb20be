/** Checks that a stage's functions can run, and that callers can reach the optional ones. They only read. */
import {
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

const RECREATE = `create it again: ${REPAIR}`;
export const WITHOUT_ASSIST = passed('this stage does not use assist');
const ALONE = 'maintain packs and collects only about 400 publishes a second';

/** A stack that enables the function exports `output`. */
const OPTIONAL_FUNCTIONS = [
  { name: 'gateway', output: 'HttpApiUrl', checkAccess: gatewayAccess },
  { name: 'scoped', output: 'ScopedUrl', checkAccess: scopedAccess },
];

export async function* functionChecks(stage: Stage): AsyncGenerator<Finding> {
  for (const name of REQUIRED_FUNCTIONS)
    yield check(`function ${name}`, () => runnable(stage, `${stage.name}-${name}`, RECREATE));
  for (const { name, output, checkAccess } of OPTIONAL_FUNCTIONS)
    yield check(`function ${name}`, async () => {
      const fullName = `${stage.name}-${name}`;
      if (!(await stage.find(fullName)) && !(await isExported(stage, output)))
        return passed('not enabled');
      const outcome = await runnable(stage, fullName, RECREATE);
      return outcome.status === 'passed' ? checkAccess(stage, fullName) : outcome;
    });
  yield check('function assist', () => assist(stage));
}

/** A reserved concurrency of 0 is how an operator turns the function off. */
async function assist(stage: Stage): Promise<Outcome> {
  if (!(await stage.usesAssist())) return passed(`${WITHOUT_ASSIST.detail}, so ${ALONE}`);
  const name = `${stage.name}-assist`;
  const isStopped = (await stage.find(name))?.Concurrency?.ReservedConcurrentExecutions === 0;
  if (!isStopped) return runnable(stage, name, RECREATE);
  return warning(
    `${name} has a reserved concurrency of 0, so maintain and deliver clear a backlog alone; ${ALONE}`,
    `unless you intend that, run ${startCommand(stage, name)}`,
  );
}

export async function runnable(stage: Stage, name: string, ifMissing: string): Promise<Outcome> {
  const found = await stage.find(name);
  if (found === undefined) return failed(`${name} does not exist`, ifMissing);
  const { State, StateReason } = found.Configuration;
  if (State === 'Failed')
    return failed(
      `${name} cannot start: ${StateReason}`,
      'fix that cause, and update the function',
    );
  if (found.Concurrency?.ReservedConcurrentExecutions !== 0) return passed(`${name} exists`);
  return failed(`${name} has a reserved concurrency of 0`, startCommand(stage, name));
}

function startCommand({ account }: Stage, name: string): string {
  return `aws lambda delete-function-concurrency --function-name '${name}' --region ${account.region}`;
}

async function isExported(stage: Stage, output: string): Promise<boolean> {
  const stack = await stage.stack('DescribeStacks', { StackName: await stage.stackName() });
  if (!stack) throw new Error('found neither the function nor a stack that would declare it');
  const exported = `${stage.name}-${output}`;
  // osls adds a prefix to the exports that it generates.
  return stack('ExportName').some((name) => name === exported || name === `sls-${exported}`);
}

async function gatewayAccess(stage: Stage, name: string): Promise<Outcome> {
  const sources = await stage.allowedSources(name, 'apigateway.amazonaws.com');
  if (sources.length === 0)
    return failed(`API Gateway has no permission to invoke ${name}`, RECREATE);
  const apiIds = sources.flatMap((arn) => /:execute-api:[^/]*:([\w-]+)\//.exec(arn)?.[1] ?? []);
  if (apiIds.length === 0) return notRun(`the policy of ${name} names no HTTP API`);
  for (const id of apiIds) {
    const routes = await stage.account.apiGateway<{ items?: { authorizationType?: string }[] }>(
      `/v2/apis/${id}/routes`,
    );
    if (routes?.items?.some(({ authorizationType }) => authorizationType === 'AWS_IAM'))
      return passed(`the HTTP API ${id} may invoke ${name}`);
  }
  return failed(`the HTTP API of ${name} is missing, or has no route with AWS_IAM`, RECREATE);
}

async function scopedAccess(stage: Stage, name: string): Promise<Outcome> {
  const { account, accountId } = stage;
  const url = await stage.url('scoped');
  // On an emulator, the construct deploys a stage that checks no caller.
  const isOpen = url && account.endpoint && (await stage.variable('VARVE_INSECURE')) === 'true';
  if (!url?.isSigned && !isOpen)
    return failed(`${name} has no Function URL with AWS_IAM`, RECREATE);
  const { Role, Environment } = (await stage.require(name)).Configuration;
  if (!Environment?.Variables) return notRun(`cannot read the environment of ${name}`);
  const path = Environment.Variables['VARVE_ROLES_PATH'];
  if (!path) return failed(`${name} lacks VARVE_ROLES_PATH, so it applies no scopes`, REPAIR);
  const parameters = stage.arn('ssm', `parameter${path}`);
  const result = await stage.simulate(
    Role,
    'ssm:GetParameter',
    `${parameters}/${accountId}/any-role`,
  );
  if (result === undefined) return failed(`${Role} does not exist`, RECREATE);
  if (result('EvalDecision')[0] === 'allowed')
    return passed(`${name} exists with its URL, and may read the scopes of roles`);
  const fix = `allow ssm:GetParameter on ${parameters}/* for ${Role}, also in its permissions boundary`;
  // The simulation lacks the context of a real request, on which such policies often depend.
  return result('AllowedByOrganizations').includes('false')
    ? warning(`a service control policy may keep ${name} from reading the scopes of roles`, fix)
    : failed(`${name} has no permission to read the scopes of roles`, fix);
}
