/**
 * The custom resource of `varve/cdk`. It applies what a deployment changes in the definitions, and deletes the push targets
 * and schedules that it set and that are no longer declared. It never deletes a stream, queue or group, and never fails a
 * rollback (SPEC CDK1).
 */

import { env, stdout } from 'node:process';
import timers from 'node:timers/promises';
import { type Client, ClientError, connect, type ImportResult } from '../../client/connect.ts';
import { signedFetch } from '../../client/lambda.ts';
import { type ConsentOptions, isRefusedLoss } from '../../client/resources/consent.ts';
import type { ImportOptions } from '../../client/resources/policies.ts';
import { LAYOUT_KEY, requireUsableLayout } from '../../stores/aws/shared/table-layout.ts';
import { asFields } from '../../wire/fields.ts';
import { unacceptedLoss } from './accepted-loss.ts';
import { changesOf, destinationOf, isBrokerExport } from './changed-definitions.ts';
import { type Changes, entriesOf, inStoredSpelling, nameOf, type Sections } from './definitions.ts';
import { restore } from './restore-entries.ts';
import { commandFor } from './rollback-command.ts';
import {
  type KeptReporter,
  mayTighten,
  protectBacklog,
  withoutTightening,
} from './rollback-limits.ts';

interface Properties {
  readonly Document: string;
  /** The JSON text of `Derived`. */
  readonly Derived?: string;
  /** The JSON text of `AcceptLoss`. */
  readonly AcceptLoss?: string;
  /** Set if the stage outlives the stack. */
  readonly Attached?: string;
  readonly Table?: { readonly Name: string; readonly Protected: string };
  /** The table that the functions serve, and their version, so that each new version checks the table. */
  readonly Serving?: { readonly Table: string; readonly Version: string };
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
const NEW_STACK: StackState = { isRollback: false, updatedMs: Number.NaN };

interface StackState {
  readonly isRollback: boolean;
  /** When the running update began. `NaN` if that is unknown. */
  readonly updatedMs: number;
}

/** The JSON text of a `Deployment`. */
interface Update {
  readonly from: string;
  readonly to: string;
  readonly Derived: string | undefined;
  readonly isRollback: boolean;
}

interface CheckedChanges {
  readonly changed: Changes;
  /** The result of their dry run. */
  readonly planned: Pick<ImportResult, 'changes' | 'removals' | 'repeats'>;
}

type Step = () => Promise<unknown>;

/** The document was rejected before anything changed. */
class Refusal extends Error {}

const log = (fields: object) => stdout.write(`${JSON.stringify(fields)}\n`);

const reportKept: KeptReporter = (kept) =>
  log({
    event: 'rollback_kept',
    section: kept.section,
    name: kept.entry['name'],
    fields: kept.fields,
    reason: 'the previous values could remove messages',
    command: commandFor(kept, env['VARVE_URL'] ?? ''),
  });

export async function handler(event: ResourceEvent): Promise<void> {
  const { StackId, RequestId, LogicalResourceId, RequestType } = event;
  let isRollback = false;
  const run = async () => {
    const stack = RequestType === 'Create' ? NEW_STACK : await stateOf(StackId);
    isRollback = stack.isRollback;
    for (const step of await stepsOf(event, stack))
      await retried(step, (error) => asFields(error)['status'] === 403).catch((error: Error) => {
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
  const result = {
    Status: isFailed ? 'FAILED' : 'SUCCESS',
    Reason: failure && failure + rollbackAdvice(event),
  };
  const ids = { StackId, RequestId, LogicalResourceId, PhysicalResourceId: 'varve-definitions' };
  // Bytes have no content type, which the presigned URL does not expect.
  const body = new TextEncoder().encode(JSON.stringify({ ...result, ...ids }));
  await send(fetch, event.ResponseURL, { method: 'PUT', body });
}

/** A schedule or a function can publish before the first deployment fails, and nothing here empties the bucket. */
function rollbackAdvice({ RequestType, ResourceProperties: { Table } }: ResourceEvent): string {
  if (RequestType !== 'Create' || !Table) return '';
  const stage = Table.Name.replace(/^varve-/, '');
  return `. The rollback keeps a bucket that has data; afterwards, varve doctor --stage ${stage} --region ${env['AWS_REGION']} lists what to remove`;
}

async function stepsOf(event: ResourceEvent, stack: StackState): Promise<Step[]> {
  const varve = connect({ url: env['VARVE_URL'] ?? '', fetch: signedFetch() });
  const { ResourceProperties: properties, OldResourceProperties: old } = event;
  const { Attached, Table } = properties;
  const { isRollback } = stack;
  if (event.RequestType === 'Delete') {
    if (!Attached)
      // CloudFormation is about to delete the table that the failed deployment created.
      return isRollback && Table ? [() => protect(Table.Name, false, NEW_TABLE_MS)] : [];
    return isRollback
      ? undoSteps(varve, properties, EMPTY)
      : [() => deleteUndeclared(varve, properties.Document, EMPTY)];
  }
  const table = () => applyProtection(event);
  const inSameStore = (await isTableReplaced(event, stack)) ? undefined : old;
  const layout = () => checkLayout(properties);
  if (!isRollback) return [layout, table, ...deploySteps(varve, properties, inSameStore?.Document)];
  // A failed deployment to another store has not touched this one.
  return inSameStore
    ? [table, ...(await undoSteps(varve, inSameStore, properties.Document))]
    : [table];
}

function deploySteps(varve: Client, next: Properties, from = EMPTY): Step[] {
  return [
    async () => {
      const checked = await checkedChanges(varve, next, from);
      const leaving = await undeclaredTargets(varve, from, next.Document);
      await applyAccepted(varve, { ...checked, leaving }, next);
    },
    () => deleteUndeclared(varve, from, next.Document),
  ];
}

/** Not part of `checkedChanges`, because a loss that a rollback finds does not show that nothing was applied. */
async function applyAccepted(
  varve: Client,
  { changed, planned, leaving }: CheckedChanges & { readonly leaving: readonly Entry[] },
  { Document, AcceptLoss = EMPTY }: Properties,
): Promise<void> {
  const stack = {
    declared: inStoredSpelling(parse(Document)),
    accepted: JSON.parse(AcceptLoss),
    leaving: new Set(leaving.map((one) => `${one.stream ?? one.super_stream}/${one.name}`)),
  };
  const requireAccepted = (loss: object): void => {
    const reason = unacceptedLoss({ ...planned, ...loss }, stack);
    if (reason !== undefined) throw new Error(reason);
  };
  // An attached stage of 0.12.0 would make the change.
  requireAccepted({});
  try {
    await apply(varve, changed);
  } catch (error) {
    if (!isRefusedLoss(error)) throw error;
    requireAccepted(error.details);
    await apply(varve, changed, { acceptLoss: true });
  }
}

async function undoSteps(varve: Client, failed: Properties, to: string): Promise<Step[]> {
  const { Document: from, Derived } = failed;
  const failure = await checkedChanges(varve, failed, to).catch((error: unknown) => error);
  // A refused document has changed nothing.
  if (failure instanceof Refusal) return [];
  return [
    () => deleteSchedules(varve, from, to),
    ...targetsOnlyIn(from, to).map((entry) => () => undoTarget(varve, entry, to)),
    async () =>
      restore(
        await rollbackChanges(varve, { from, to, Derived, isRollback: true }),
        (changes, consent) => apply(varve, changes, consent),
      ),
  ];
}

/** One step, so that a target stays if its backlog could not be protected. */
async function undoTarget(varve: Client, entry: Entry, to: string): Promise<void> {
  if ((await liveTarget(varve, entry)) !== 'declared') return;
  const section = entry.stream || entry.super_stream ? 'groups' : 'queues';
  const isNew = !parse(to)[section]?.some((one) => nameOf(one) === nameOf(entry));
  const source = sourceOf(varve, entry);
  // The workers of an earlier source return, may declare its idle limit, and have all of it again (SPEC PU2).
  const withheld = isNew ? await protectBacklog(source, varve.delayed) : {};
  const fields = Object.keys(withheld);
  if (fields.length > 0) reportKept({ section, entry: { ...entry, ...withheld }, fields });
  if (!fields.includes('push')) await source.push.delete({ ifExists: true });
}

async function rollbackChanges(varve: Client, update: Update): Promise<Changes> {
  const changes = await changesIn(varve, update);
  if (isEmpty(changes)) return changes;
  if (isBrokerExport(parse(update.to)))
    return mayTighten(await importChanges(varve, changes, { dryRun: true }), reportKept)
      ? {}
      : changes;
  const stage = parse(await varve.definitions.export());
  return withoutTightening(changes, stage, reportKept);
}

function changesIn(
  varve: Client,
  { from, to, Derived = EMPTY, isRollback }: Update,
): Promise<Changes> {
  const deployment = {
    from: inStoredSpelling(parse(from)),
    to: inStoredSpelling(parse(to)),
    derived: JSON.parse(Derived),
    isRollback,
  };
  return changesOf(deployment, async () => parse(await varve.definitions.export()));
}

/** A new `stage` has a new table. The properties of 0.2 do not name theirs. */
async function isTableReplaced(event: ResourceEvent, stack: StackState): Promise<boolean> {
  const { Table } = event.ResourceProperties;
  const old = event.OldResourceProperties;
  if (!Table || !old) return false;
  if (old.Table) return old.Table.Name !== Table.Name;
  const { CreationDateTime } = await describeTable(Table.Name);
  return CreationDateTime * 1_000 > stack.updatedMs;
}

/** Keeps the digits of a large number, as in a group's filter. */
function parse(document: string): Sections {
  return JSON.parse(document, (_, value, context) =>
    context.source && Number.isInteger(value) && !Number.isSafeInteger(value)
      ? JSON.rawJSON(context.source)
      : value,
  );
}

/** Names the entry of an error by its position in the declared document. */
async function importChanges(
  varve: Client,
  changes: Changes,
  options: ImportOptions,
): Promise<ImportResult> {
  const declaredPath = (path: string, section: string, at: string) => {
    const positions = changes[section]?.flatMap((entries, position) => entries.map(() => position));
    return positions ? `${section}[${positions[Number(at)]}]` : path;
  };
  try {
    return await varve.definitions.apply(entriesOf(changes), options);
  } catch (error) {
    if (error instanceof ClientError)
      error.message = error.message.replace(/(\w+)\[(\d+)\]/g, declaredPath);
    throw error;
  }
}

function isEmpty(changes: Changes): boolean {
  return Object.values(changes).flat(2).length === 0;
}

/** Also refuses to replace a target from elsewhere, because a rollback could not restore its secrets. */
async function checkedChanges(
  varve: Client,
  next: Properties,
  from: string,
): Promise<CheckedChanges> {
  const { Document: to, Derived } = next;
  const changed = await changesIn(varve, { from, to, Derived, isRollback: false });
  if (isEmpty(changed)) return { changed, planned: { changes: [] } };
  const planned = await importChanges(varve, changed, { dryRun: true }).catch((cause) => {
    const isInvalid = cause instanceof ClientError && !cause.retryable && cause.status !== 403;
    throw isInvalid ? new Refusal(cause.message, { cause }) : cause;
  });
  const { unsupported, changes } = planned;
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
  return { changed, planned };
}

async function apply(varve: Client, changed: Changes, consent: ConsentOptions = {}): Promise<void> {
  if (isEmpty(changed)) return;
  const { changes } = await importChanges(varve, changed, { dryRun: false, ...consent });
  for (const { section, name, before, backlog, dead_left_behind } of changes) {
    // A rollback does not know the settings that a new entry replaced. Targets and messages may hold secrets.
    const isLogged = before && section !== 'push' && section !== 'schedules';
    log({ section, name, replaced: isLogged ? before : undefined, backlog, dead_left_behind });
  }
}

async function deleteSchedules(varve: Client, from: string, to: string): Promise<void> {
  for (const name of schedulesOnlyIn(from, to))
    await varve.schedule(name).delete({ ifExists: true });
}

async function deleteUndeclared(varve: Client, from: string, to: string): Promise<void> {
  await deleteSchedules(varve, from, to);
  for (const entry of await undeclaredTargets(varve, from, to))
    await sourceOf(varve, entry).push.delete({ ifExists: true });
}

async function undeclaredTargets(varve: Client, from: string, to: string): Promise<Entry[]> {
  const entries: Entry[] = [];
  for (const entry of targetsOnlyIn(from, to))
    if ((await liveTarget(varve, entry)) === 'declared') entries.push(entry);
  return entries;
}

async function liveTarget(varve: Client, entry: Entry): Promise<'declared' | 'other' | 'none'> {
  try {
    const live = await sourceOf(varve, entry).push.describe();
    return destinationOf(live) === destinationOf(entry.push ?? {}) ? 'declared' : 'other';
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

function sourceOf(varve: Client, { name, stream, super_stream: superStream }: Entry) {
  if (superStream) return varve.group({ superStream, name });
  return stream ? varve.group({ stream, name }) : varve.queue(name);
}

/** The event of a rollback looks like that of any update. */
async function stateOf(StackName: string): Promise<StackState> {
  const query = new URLSearchParams({ Action: 'DescribeStacks', Version: '2010-05-15', StackName });
  const headers = { 'content-type': 'application/x-www-form-urlencoded' };
  const xml = await callAws('cloudformation', { headers, body: `${query}` }).catch((error) => {
    log({ event: 'stack_status_unknown', reason: error.message });
    return '';
  });
  return {
    isRollback: /<StackStatus>\w*ROLLBACK/.test(xml),
    updatedMs: Date.parse(/<LastUpdatedTime>([^<]+)/.exec(xml)?.[1] ?? ''),
  };
}

/** Reads the table itself, because the API of a stage with tokens would refuse this function. */
async function checkLayout({ Serving }: Properties): Promise<void> {
  if (!Serving) return;
  const Key = { k: { S: LAYOUT_KEY.k }, s: { S: LAYOUT_KEY.s } };
  const request = { TableName: Serving.Table, Key, ConsistentRead: true };
  const { Item } = await callDynamoDb('GetItem', request).then(JSON.parse, (error: unknown) => {
    if (!isMissingTable(error)) throw error;
    return {};
  });
  const address = { table: Serving.Table, region: env['AWS_REGION'] ?? '' };
  // A table that no function has used yet has no item.
  if (Item) requireUsableLayout(Item, { nowMs: Date.now }, address);
}

async function applyProtection({
  RequestType,
  ResourceProperties: { Table },
}: ResourceEvent): Promise<void> {
  if (!Table) return;
  try {
    await protect(Table.Name, Table.Protected === 'true');
  } catch (error) {
    // A stage whose own table was deleted can serve a restored one.
    if (RequestType !== 'Update' || !isMissingTable(error)) throw error;
    log({ event: 'table_missing', table: Table.Name });
  }
}

function isMissingTable(error: unknown): boolean {
  return String(error).includes('ResourceNotFoundException');
}

async function protect(TableName: string, isOn: boolean, ageMsMax = Infinity): Promise<void> {
  const table = await describeTable(TableName);
  if (Date.now() - table.CreationDateTime * 1_000 > ageMsMax) return;
  if (Boolean(table.DeletionProtectionEnabled) !== isOn)
    await callDynamoDb('UpdateTable', { TableName, DeletionProtectionEnabled: isOn });
}

async function describeTable(
  TableName: string,
): Promise<{ CreationDateTime: number; DeletionProtectionEnabled?: boolean }> {
  return JSON.parse(await callDynamoDb('DescribeTable', { TableName })).Table;
}

function callDynamoDb(action: string, input: object): Promise<string> {
  return callAws('dynamodb', {
    headers: {
      'content-type': 'application/x-amz-json-1.0',
      'x-amz-target': `DynamoDB_20120810.${action}`,
    },
    body: JSON.stringify(input),
  });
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
