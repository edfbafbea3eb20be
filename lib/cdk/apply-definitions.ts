/**
 * The custom resource of `varve/cdk`. It applies the definitions, and deletes the push targets and schedules that it set
 * and that are no longer declared. It never deletes a stream, queue or group, and never fails a rollback (SPEC CDK1).
 */
import { env, stdout } from 'node:process';
import timers from 'node:timers/promises';
import { type Client, ClientError, connect } from '../client/connect.ts';
import { signedFetch } from '../client/lambda.ts';

interface Properties {
  readonly Document: string;
  /** Set if the stage outlives the stack. */
  readonly Attached?: string;
  readonly Table?: { readonly Name: string; readonly Protected: string };
}

interface ResourceEvent {
  readonly RequestType: 'Create' | 'Update' | 'Delete';
  readonly ResponseURL: string;
  readonly StackId: string;
  readonly RequestId: string;
  readonly LogicalResourceId: string;
  readonly ResourceProperties: Properties;
  readonly OldResourceProperties?: Properties;
}

interface Entry {
  readonly name: string;
  readonly stream?: string;
  readonly super_stream?: string;
  readonly push?: { readonly function?: string | null; readonly url?: string | null };
}

/** A new IAM policy can take about a minute to apply. */
const ATTEMPTS_MAX = 24;
const PAUSE_MS = 5_000;
const REQUEST_MS_MAX = 10_000;
/** Leaves time to respond before the function's timeout. */
const APPLY_MS_MAX = 12 * 60_000;
/** The whole response may have 4,096 bytes. */
const REASON_CHARS_MAX = 1_000;
/** An older table outlives the rollback: a `jwt` stage of 0.2 gets this resource in an update. */
const NEW_TABLE_MS = 12 * 3_600_000;
const EMPTY = '{}';

/** The document was rejected before anything changed. */
class Refusal extends Error {}

const log = (fields: object) => stdout.write(`${JSON.stringify(fields)}\n`);

export async function handler(event: ResourceEvent): Promise<void> {
  const { StackId, RequestId, LogicalResourceId, RequestType } = event;
  let isRollback = false;
  const run = async () => {
    isRollback = RequestType !== 'Create' && (await isRollingBack(StackId));
    for (const step of stepsOf(event, isRollback))
      await retried(step, (error) => Object(error).status === 403).catch((error: Error) => {
        if (!isRollback) throw error;
        log({ event: 'rollback_incomplete', reason: error.message });
      });
  };
  const ending = new AbortController();
  const late = 'applying the definitions took too long; deploy again to continue';
  const failure = await Promise.race([run(), timers.setTimeout(APPLY_MS_MAX, late, ending)]).catch(
    (error: Error) => error.message.slice(0, REASON_CHARS_MAX),
  );
  ending.abort();
  if (failure !== undefined) log({ event: 'request_incomplete', RequestType, reason: failure });
  const isFailed = failure !== undefined && !isRollback && RequestType !== 'Delete';
  const result = { Status: isFailed ? 'FAILED' : 'SUCCESS', Reason: failure };
  const ids = { StackId, RequestId, LogicalResourceId, PhysicalResourceId: 'varve-definitions' };
  // Bytes have no content type, which the presigned URL does not expect.
  const body = new TextEncoder().encode(JSON.stringify({ ...result, ...ids }));
  await send(fetch, event.ResponseURL, { method: 'PUT', body });
}

function stepsOf(event: ResourceEvent, isRollback: boolean): (() => Promise<unknown>)[] {
  const varve = connect({ url: env['VARVE_URL'] ?? '', fetch: signedFetch() });
  const { Document, Attached, Table } = event.ResourceProperties;
  const isDelete = event.RequestType === 'Delete';
  // CloudFormation is about to delete the table that the failed deployment created.
  if (isDelete && !Attached)
    return isRollback && Table ? [() => protect(Table.Name, false, NEW_TABLE_MS)] : [];
  const [from, to] = isDelete
    ? [Document, EMPTY]
    : [event.OldResourceProperties?.Document ?? EMPTY, Document];
  const table = async () => Table && (await protect(Table.Name, Table.Protected === 'true'));
  const remove = () => deleteUndeclared(varve, from, to);
  if (!isRollback) return [table, () => check(varve, from, to), () => apply(varve, to), remove];
  // A refused document has set no target.
  const undo = () =>
    check(varve, to, from).then(remove, (error) =>
      error instanceof Refusal ? undefined : remove(),
    );
  return [table, undo, () => apply(varve, to)];
}

/** Also refuses to replace a target from elsewhere, because a rollback could not restore its secrets. */
async function check(varve: Client, from: string, to: string): Promise<void> {
  if (to === EMPTY) return;
  const { unsupported, changes } = await varve.definitions
    .apply(to, { dryRun: true })
    .catch((cause) => {
      const isInvalid = cause instanceof ClientError && !cause.retryable && cause.status !== 403;
      throw isInvalid ? new Refusal(cause.message, { cause }) : cause;
    });
  if (unsupported[0]) throw new Refusal(`${unsupported[0].path}: ${unsupported[0].reason}`);
  const added = schedulesOnlyIn(to, from);
  for (const { section, name, before } of changes)
    if (section === 'schedules' && before && added.has(name))
      throw new Refusal(
        `the schedule ${JSON.stringify(name)} exists, and this stack did not set it; delete it first`,
      );
  for (const entry of targetsOnlyIn(to, from))
    if ((await liveTarget(varve, entry)) === 'other')
      throw new Refusal(
        `${nameOf(entry)} has a push target that this stack did not set; delete that target first`,
      );
}

async function apply(varve: Client, document: string): Promise<void> {
  if (document === EMPTY) return;
  const { changes } = await varve.definitions.apply(document);
  for (const { section, name, backlog, dead_left_behind } of changes)
    log({ section, name, backlog, dead_left_behind });
}

async function deleteUndeclared(varve: Client, from: string, to: string): Promise<void> {
  for (const name of schedulesOnlyIn(from, to))
    await varve.schedule(name).delete({ ifExists: true });
  for (const entry of targetsOnlyIn(from, to))
    if ((await liveTarget(varve, entry)) === 'declared')
      await sourceOf(varve, entry).push.delete({ ifExists: true });
}

async function liveTarget(varve: Client, entry: Entry): Promise<'declared' | 'other' | 'none'> {
  try {
    const live = await sourceOf(varve, entry).push.describe();
    const declared = entry.push?.function ?? new URL(entry.push?.url ?? '').href;
    return (live.function ?? live.url) === declared ? 'declared' : 'other';
  } catch (error) {
    if (!(error instanceof ClientError) || error.status !== 404) throw error;
    // An interrupted import has reached only some partitions.
    return error.code === 'push_not_found' && error.details['lacking'] ? 'declared' : 'none';
  }
}

function targetsOnlyIn(document: string, other: string): Entry[] {
  const targetsOf = (text: string): Entry[] => {
    const { groups, queues } = JSON.parse(text);
    return [groups, queues].flat().filter((entry) => entry?.push);
  };
  const names = new Set(targetsOf(other).map(nameOf));
  return targetsOf(document).filter((entry) => !names.has(nameOf(entry)));
}

function schedulesOnlyIn(document: string, other: string): ReadonlySet<string> {
  const namesOf = (text: string) =>
    new Set<string>(JSON.parse(text).schedules?.map(({ name }: Entry) => name));
  return namesOf(document).difference(namesOf(other));
}

function nameOf({ stream, super_stream, name }: Entry): string {
  return JSON.stringify({ stream, super_stream, name }, (_, value) => value ?? undefined);
}

function sourceOf(varve: Client, { name, stream, super_stream: superStream }: Entry) {
  if (superStream) return varve.group({ superStream, name });
  return stream ? varve.group({ stream, name }) : varve.queue(name);
}

/** The event of a rollback looks like that of any update. */
async function isRollingBack(StackName: string): Promise<boolean> {
  const query = new URLSearchParams({ Action: 'DescribeStacks', Version: '2010-05-15', StackName });
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const xml = await callAws('cloudformation', { headers, body: `${query}` }).catch((error) => {
    log({ event: 'stack_status_unknown', reason: error.message });
    return '';
  });
  return /<StackStatus>\w*ROLLBACK/.test(xml);
}

async function protect(TableName: string, isOn: boolean, ageMsMax = Infinity): Promise<void> {
  const call = (action: string, fields?: object) =>
    callAws('dynamodb', {
      headers: {
        'content-type': 'application/x-amz-json-1.0',
        'x-amz-target': `DynamoDB_20120810.${action}`,
      },
      body: JSON.stringify({ TableName, ...fields }),
    });
  const { Table } = JSON.parse(await call('DescribeTable'));
  if (Date.now() - Table.CreationDateTime * 1_000 > ageMsMax) return;
  if (Boolean(Table.DeletionProtectionEnabled) !== isOn)
    await call('UpdateTable', { DeletionProtectionEnabled: isOn });
}

function callAws(service: string, request: RequestInit): Promise<string> {
  const url = env['AWS_ENDPOINT_URL'] || `https://${service}.${env['VARVE_AWS_DOMAIN']}`;
  return send(signedFetch({ service }), url, { method: 'POST', ...request });
}

function send(through: typeof fetch, url: string, request: RequestInit): Promise<string> {
  return retried(async () => {
    const response = await through(url, {
      ...request,
      signal: AbortSignal.timeout(REQUEST_MS_MAX),
    });
    const text = await response.text();
    if (response.ok) return text;
    throw new Error(`${new URL(url).host} responded with ${response.status}: ${text}`);
  });
}

async function retried<Result>(
  work: () => Promise<Result>,
  isTransient = (_error: unknown) => true,
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (!isTransient(error) || attempt === ATTEMPTS_MAX) throw error;
      await timers.setTimeout(PAUSE_MS);
    }
  }
}
