/**
 * Builds and sends the tail update that makes a commit visible (PROTOCOL R1). Its condition states exactly the plan's
 * assumptions. Right-hand sides read the item as it was before the update.
 */
import { assert } from '../../core/assert.ts';
import type { PublisherName } from '../../core/log/ids.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import { encodeTailRef, type TailRef } from '../../format/tail-ref.ts';
import { isSameUlid, type Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { bytesValue, hexValue, listValue, numberValue, textValue } from '../shared/attribute.ts';
import type { Attribute, UpdateRequest } from '../shared/table.ts';
import { publisherHash, tailKey } from '../shared/table-key.ts';
import { type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { encodeTurnover, type Tail } from '../streams/tail-item.ts';
import type { CommitPlan } from './commit-plan.ts';
import { type CommitConflict, otherSteps, transactCommit } from './commit-transaction.ts';
import type { PlannedCommit } from './planned-commit.ts';
import { encodePublisherClaim, epochValue } from './publisher-entry.ts';
import { findCommit } from './recover-commit.ts';

export type Sent =
  | { readonly kind: 'stored'; readonly stream: CachedStream; readonly ref: PlacedRef }
  | CommitConflict;

/**
 * Sends a planned commit (PROTOCOL R1, R12a, R17) as one update, or as a transaction if it writes other items too.
 * The caller recovers from a lost response.
 */
export async function sendCommit(context: AwsContext, commit: PlannedCommit): Promise<Sent> {
  const { stream, ulid } = commit;
  const update = commitUpdate(commit);
  const others = otherSteps(commit);
  if (others.length === 0) return await sendUpdate(context, commit, update);
  const tail = { kind: 'update', ...update } as const;
  const conflict = await transactCommit(context, commit, { tail, others });
  if (conflict !== undefined) return conflict;
  // A transaction returns no items, so finding the offsets takes another read.
  const found = await findCommit(context, { stream, ulid });
  return { kind: 'stored', stream: found.stream, ref: found.placement };
}

async function sendUpdate(
  { table, streams }: AwsContext,
  { stream: before, ulid }: PlannedCommit,
  update: UpdateRequest,
): Promise<Sent> {
  const result = await table.update({ ...update, lateEffect: 'concurrent' }, 'once');
  if (result.kind === 'conflict')
    return { kind: 'conflict', stream: await streams.adopt(before.name, result.item), changed: [] };
  assert(result.item !== undefined, 'a commit returned no tail');
  const stream = streams.committed(before, result.item);
  const ref = placeRefs(stream.tail, stream.tail.refs).at(-1);
  assert(ref !== undefined && isSameUlid(ref.ulid, ulid), 'a commit without its ref');
  return { kind: 'stored', stream, ref };
}

/** Refs are spilled at 16, so the tail reaches this only if spilling keeps failing. */
export const REFS_MAX = 64;

export interface Draft {
  readonly set: string[];
  readonly remove?: string[];
  readonly conditions: string[];
  readonly names: { [alias: string]: string };
  readonly values: { [placeholder: string]: Attribute };
}

function commitUpdate(write: PlannedCommit): UpdateRequest {
  const { stream, plan, ulid, isExpress = false, keyTag } = write;
  const draft = appendRef({ ...refOf(plan, ulid), isExpress, keyTag }, write);
  if (plan.opensSegment) openSegment(draft, write);
  else requireCapacity(draft, write);
  if (plan.needsNext) require(draft, '#n[0] = :next', { ':next': numberValue(stream.tail.next) });
  requireQueueCapacity(draft, write);
  requireToken(draft, plan);
  storePublishers(draft, write);
  requireRunner(draft, stream.tail);
  return finish(draft, write);
}

/** When several commits find the push runner asleep, one wakes it and the others plan again (PROTOCOL R28). */
function requireRunner(draft: Draft, { isAsleep, generation }: Tail): void {
  if (isAsleep) {
    draft.remove?.push('#q');
    require(draft, '#q = :generation', { ':generation': numberValue(generation) });
  } else require(draft, 'attribute_not_exists(#q)', {});
}

/** Adds the deduplication clauses and builds the request. */
export function finish(draft: Draft, write: Omit<PlannedCommit, 'ulid'>) {
  const { stream, plan } = write;
  const { set, remove, conditions, values } = write.values.tailClauses(plan);
  draft.set.push(...set);
  draft.conditions.push(...conditions);
  Object.assign(draft.values, values);
  if (plan.turnover !== undefined) {
    draft.set.push('#vt = :turnover');
    draft.values[':turnover'] = encodeTurnover(plan.turnover);
  }
  const removed = [...remove, ...(draft.remove ?? [])].join(', ');
  return {
    key: tailKey(stream.name),
    update: `SET ${draft.set.join(', ')}${removed && ` REMOVE ${removed}`}`,
    condition: draft.conditions.join(' AND '),
    names: draft.names,
    values: draft.values,
  };
}

export function refOf({ parts, opensSegment }: CommitPlan, ulid: Ulid): TailRef {
  return {
    ulid,
    count: parts.reduce((sum, { part }) => sum + part.count, 0),
    bytes: parts.reduce((sum, { part }) => sum + part.bytes, 0),
    timeMs: parts.at(-1)?.part.timeMs ?? 0,
    opensSegment,
  };
}

/** Counts the messages before the commit's last request (SPEC O2). */
export function beforeLast({ parts }: CommitPlan): number {
  return parts.slice(0, -1).reduce((sum, { part }) => sum + part.count, 0);
}

function appendRef(ref: TailRef, { stream: { tail }, plan, ulid }: PlannedCommit): Draft {
  assert(ref.count > 0, 'a commit without messages');
  return {
    set: [
      '#l = #n[0] + :last',
      '#n[0] = #n[0] + :count',
      '#r = list_append(#r, :ref)',
      '#y = #y + :bytes',
    ],
    remove: [],
    conditions: [
      '#i = :id',
      '#e = :epoch',
      '#h < :ulid',
      'NOT contains(#c, :ulid)',
      'size(#r) < :refsMax',
    ],
    names: {},
    values: {
      ':id': hexValue(tail.streamId),
      ':epoch': numberValue(tail.epoch),
      ':ulid': bytesValue(ulid),
      ':refsMax': numberValue(REFS_MAX),
      ':last': numberValue(beforeLast(plan)),
      ':count': numberValue(ref.count),
      ':bytes': numberValue(ref.bytes),
      ':ref': listValue(bytesValue(encodeTailRef(ref))),
    },
  };
}

/**
 * Only one of two racing commits may open the segment. The work version proves that the task
 * scheduled for the closing segment has not completed already (PROTOCOL R14).
 */
function openSegment(draft: Draft, { stream: { tail }, plan }: PlannedCommit): void {
  draft.set.push('#g[0] = #n[0] + :one', '#g[1] = #y', '#g[2] = :opened');
  require(draft, '#g[0] = :segment', {
    ':one': numberValue(1),
    ':opened': numberValue(plan.parts[0]?.outcome.timeMs ?? 0),
    ':segment': numberValue(tail.segment === undefined ? 0 : tail.segment.first + 1),
  });
  if (tail.segment === undefined) return;
  draft.set.push('#w = #w + :one');
  require(draft, '#w = :work', { ':work': numberValue(tail.workVersion) });
}

/** If other commits filled the segment, this one must replan and open the next (SPEC T6). */
function requireCapacity(
  draft: Draft,
  { stream: { tail, settings }, plan: { parts } }: PlannedCommit,
) {
  const { segment_max_bytes: bytesMax } = effectiveSettings(settings);
  const before = parts.slice(0, -1).reduce((sum, { part }) => sum + part.bytes, 0);
  const fullAt = (tail.segment?.bytesBefore ?? 0) + bytesMax - before;
  require(draft, '#y < :fullAt', { ':fullAt': numberValue(fullAt) });
}

/** Concurrent commits to a bounded queue conflict only when it is nearly full (SPEC Q5). */
function requireQueueCapacity(draft: Draft, { stream: { tail }, plan, ulid }: PlannedCommit): void {
  const limits = plan.parts.flatMap(({ append }) => append.capacity ?? []);
  if (limits.length === 0) return;
  const { count, bytes } = refOf(plan, ulid);
  require(draft, '#n[0] <= :nextMax AND #y <= :bytesMax', {
    ':nextMax': numberValue(
      Math.max(Math.min(...limits.map((one) => one.next)) - count, tail.next),
    ),
    ':bytesMax': numberValue(
      Math.max(Math.min(...limits.map((one) => one.bytes)) - bytes, tail.bytes),
    ),
  });
}

export function requireToken(draft: Draft, { token }: CommitPlan): void {
  if (token !== undefined) require(draft, '#f = :token', { ':token': textValue(token) });
}

export function storePublishers(draft: Draft, write: Omit<PlannedCommit, 'ulid'>): void {
  const { stream, plan, side } = write;
  const base = plan.parts[0]?.outcome.start ?? stream.tail.next;
  let needsSide = false;
  for (const [index, [name, record]] of [...plan.changed].entries()) {
    const entry = `#p.#q${index}`;
    const key = publisherHash(name);
    draft.names[`#q${index}`] = key;
    draft.set.push(`${entry} = list_append(#n, :q${index})`);
    draft.values[`:q${index}`] = listValue(...encodePublisherClaim(record, { base }));
    if (stream.tail.publishers.has(key)) requireNewIds(draft, plan, { name, index });
    else {
      require(draft, `attribute_not_exists(${entry})`, {});
      needsSide = true;
    }
  }
  if (needsSide) require(draft, '#v <= :side', { ':side': numberValue(side.version) });
}

/** Checking the publisher's first new request is enough, since the rest have higher ids. */
function requireNewIds(
  draft: Draft,
  { firstClaims }: CommitPlan,
  { name, index }: { readonly name: PublisherName; readonly index: number },
): void {
  const claim = firstClaims.get(name);
  assert(claim !== undefined, 'a changed publisher has no new id');
  require(draft, `#p.#q${index}[1] < :first${index} AND #p.#q${index}[2] <= :epoch${index}`, {
    [`:first${index}`]: numberValue(claim.lowestId),
    [`:epoch${index}`]: epochValue(claim.epoch),
  });
}

export function require(draft: Draft, condition: string, values: Draft['values']): void {
  draft.conditions.push(condition);
  Object.assign(draft.values, values);
}
