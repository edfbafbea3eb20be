/**
 * Builds a commit's update of the tail (PROTOCOL R1). Its condition states exactly the plan's
 * assumptions. Right-hand sides read the item as it was before the update. Pure.
 */
import { assert } from '../../../core/assert.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import { encodeTailRef, type TailRef } from '../../format/tail-ref.ts';
import type { Ulid } from '../../format/ulid.ts';
import { bytesValue, hexValue, listValue, numberValue, textValue } from '../shared/attribute.ts';
import type { TransactionStep, UpdateRequest } from '../shared/table.ts';
import { publisherHash, tailKey } from '../shared/table-key.ts';
import { type Clauses, joinClauses, updateOf } from '../shared/update-clauses.ts';
import { encodeTurnover, TAIL } from '../streams/tail-item.ts';
import type { FirstClaim, StreamCommitPlan } from './commit-plan.ts';
import type { PlannedCommit, UploadedCommit } from './planned-commit.ts';
import { encodePublisherClaim, epochValue } from './publisher-entry.ts';

/** The most refs in a tail. They are spilled at 16, so it reaches this only if spilling keeps failing. */
export const REFS_MAX = 64;

/** The update of a commit that appends messages. */
export function commitUpdate(commit: UploadedCommit): UpdateRequest {
  return updateOf(tailKey(commit.stream.name), [
    requireSameStream(commit),
    requireUnfencedId(commit),
    appendRef(commit),
    commit.plan.opensSegment ? openSegment(commit) : requireRoomInSegment(commit),
    requireExpectedOffset(commit),
    requireRoomInQueue(commit),
    requireToken(commit),
    storePublishers(commit),
    requireRunnerState(commit),
    recordValues(commit),
    markRunnerAwake(commit),
  ]);
}

/** The update of a commit without messages, which only advances publishers and records keys. */
export function advanceUpdate(commit: PlannedCommit): UpdateRequest {
  return updateOf(tailKey(commit.stream.name), [advance(commit), recordValues(commit)]);
}

/** The tail's step in a transaction that only delays messages. It is a check unless something changes. */
export function delayStep(commit: UploadedCommit): TransactionStep {
  const clauses = joinClauses([advance(commit), requireUnfencedId(commit), recordValues(commit)]);
  const { update, ...check } = updateOf(tailKey(commit.stream.name), [clauses]);
  if (clauses.set.length === 0) return { kind: 'check', ...check };
  return { kind: 'update', update, ...check };
}

function advance(commit: PlannedCommit): Clauses {
  return joinClauses([
    requireSameStream(commit),
    requireExpectedOffset(commit),
    requireToken(commit),
    storePublishers(commit),
  ]);
}

/** The stream is the incarnation that was planned for, and has the same settings. */
function requireSameStream({ stream: { tail } }: PlannedCommit): Clauses {
  return {
    conditions: [`${TAIL.streamId} = :id`, `${TAIL.epoch} = :epoch`],
    values: { ':id': hexValue(tail.streamId), ':epoch': numberValue(tail.epoch) },
  };
}

/** Neither the collector nor the recovery of a lost response has ruled the commit's id out. */
function requireUnfencedId({ ulid }: UploadedCommit): Clauses {
  return {
    conditions: [`${TAIL.horizon} < :ulid`, `NOT contains(${TAIL.cancelled}, :ulid)`],
    values: { ':ulid': bytesValue(ulid) },
  };
}

/**
 * Assigns the offsets and references the object. It adds to the stored values, so concurrent
 * commits do not conflict.
 */
function appendRef({ plan, ulid, isExpress, keyTag }: UploadedCommit): Clauses {
  const ref = { ...refOf(plan, ulid), isExpress, keyTag };
  assert(ref.count > 0, 'a commit without messages');
  return {
    set: [
      `${TAIL.lastChunk} = ${TAIL.next} + :last`,
      `${TAIL.next} = ${TAIL.next} + :count`,
      `${TAIL.refs} = list_append(${TAIL.refs}, :ref)`,
      `${TAIL.bytes} = ${TAIL.bytes} + :bytes`,
    ],
    conditions: [`size(${TAIL.refs}) < :refsMax`],
    values: {
      ':last': numberValue(beforeLast(plan)),
      ':count': numberValue(ref.count),
      ':ref': listValue(bytesValue(encodeTailRef(ref))),
      ':bytes': numberValue(ref.bytes),
      ':refsMax': numberValue(REFS_MAX),
    },
  };
}

/** Starts a new segment at the commit's first offset. Only one of two racing commits can. */
function openSegment({ stream: { tail }, plan }: PlannedCommit): Clauses {
  const open = {
    set: [
      `${TAIL.segmentFirstPlusOne} = ${TAIL.next} + :one`,
      `${TAIL.segmentBytesBefore} = ${TAIL.bytes}`,
      `${TAIL.segmentFirstTimeMs} = :opened`,
    ],
    conditions: [`${TAIL.segmentFirstPlusOne} = :segment`],
    values: {
      ':one': numberValue(1),
      ':opened': numberValue(plan.parts[0]?.outcome.timeMs ?? 0),
      ':segment': numberValue(tail.segment === undefined ? 0 : tail.segment.first + 1),
    },
  };
  if (tail.segment === undefined) return open;
  // The work version proves that the task for the closing segment has not completed already (PROTOCOL R14).
  const close = {
    set: [`${TAIL.workVersion} = ${TAIL.workVersion} + :one`],
    conditions: [`${TAIL.workVersion} = :work`],
    values: { ':work': numberValue(tail.workVersion) },
  };
  return joinClauses([open, close]);
}

/** The active segment is not full. If other commits have filled it, this one must open the next (SPEC T6). */
function requireRoomInSegment({ stream: { tail, settings }, plan }: PlannedCommit): Clauses {
  const { segment_max_bytes: bytesMax } = effectiveSettings(settings);
  const before = plan.parts.slice(0, -1).reduce((sum, { part }) => sum + part.bytes, 0);
  const fullAt = (tail.segment?.bytesBefore ?? 0) + bytesMax - before;
  return { conditions: [`${TAIL.bytes} < :fullAt`], values: { ':fullAt': numberValue(fullAt) } };
}

/** No other commit came first, if an append expects an offset. */
function requireExpectedOffset({ stream: { tail }, plan }: PlannedCommit): Clauses {
  if (!plan.needsNext) return {};
  return { conditions: [`${TAIL.next} = :next`], values: { ':next': numberValue(tail.next) } };
}

/** A bounded queue still has room. Concurrent commits therefore conflict only when it is nearly full (SPEC Q5). */
function requireRoomInQueue({ stream: { tail }, plan, ulid }: UploadedCommit): Clauses {
  const limits = plan.parts.flatMap(({ append }) => append.capacity ?? []);
  if (limits.length === 0) return {};
  const { count, bytes } = refOf(plan, ulid);
  const nextMax = Math.min(...limits.map((limit) => limit.next)) - count;
  const bytesMax = Math.min(...limits.map((limit) => limit.bytes)) - bytes;
  return {
    conditions: [`${TAIL.next} <= :nextMax`, `${TAIL.bytes} <= :bytesMax`],
    values: {
      ':nextMax': numberValue(Math.max(nextMax, tail.next)),
      ':bytesMax': numberValue(Math.max(bytesMax, tail.bytes)),
    },
  };
}

/** The fencing token is still the one that an append has presented. */
function requireToken({ plan: { token } }: PlannedCommit): Clauses {
  if (token === undefined) return {};
  return { conditions: [`${TAIL.fencingToken} = :token`], values: { ':token': textValue(token) } };
}

/** Writes the entry of each publisher whose ids advance, unless another commit has advanced them first. */
function storePublishers({ stream: { tail }, plan, side }: PlannedCommit): Clauses {
  const base = plan.parts[0]?.outcome.start ?? tail.next;
  const parts: Clauses[] = [];
  let needsSide = false;
  for (const [index, [name, record]] of [...plan.publishers].entries()) {
    const key = publisherHash(name);
    const entry = `${TAIL.publishers}.#q${index}`;
    parts.push({
      set: [`${entry} = list_append(${TAIL.nextAsList}, :q${index})`],
      names: { [`#q${index}`]: key },
      values: { [`:q${index}`]: listValue(...encodePublisherClaim(record, { base })) },
    });
    if (tail.publishers.has(key)) {
      parts.push(requireNewIds(entry, index, plan.firstClaims.get(name)));
    } else {
      parts.push({ conditions: [`attribute_not_exists(${entry})`] });
      needsSide = true;
    }
  }
  // A publisher that is not in the tail may have been evicted since the side item was read (PROTOCOL R9).
  if (needsSide) {
    const values = { ':side': numberValue(side.version) };
    parts.push({ conditions: [`${TAIL.sideVersion} <= :side`], values });
  }
  return joinClauses(parts);
}

/** The publisher's first new id is above its stored ones, and its epoch is current. Its other ids are higher still. */
function requireNewIds(entry: string, index: number, claim: FirstClaim | undefined): Clauses {
  assert(claim !== undefined, 'a changed publisher has no new id');
  const [highestId, epoch] = [`${entry}[1]`, `${entry}[2]`];
  return {
    conditions: [`${highestId} < :first${index}`, `${epoch} <= :epoch${index}`],
    values: {
      [`:first${index}`]: numberValue(claim.lowestId),
      [`:epoch${index}`]: epochValue(claim.epoch),
    },
  };
}

/**
 * The push runner is awake or asleep as planned. Of several commits that find it asleep, only one
 * succeeds (PROTOCOL R28).
 */
function requireRunnerState({ stream: { tail } }: PlannedCommit): Clauses {
  if (!tail.isAsleep) return { conditions: [`attribute_not_exists(${TAIL.sleepingGeneration})`] };
  return {
    conditions: [`${TAIL.sleepingGeneration} = :generation`],
    values: { ':generation': numberValue(tail.generation) },
  };
}

function markRunnerAwake({ stream: { tail } }: PlannedCommit): Clauses {
  return tail.isAsleep ? { remove: [TAIL.sleepingGeneration] } : {};
}

/** Records the deduplication values and keys, and how fast their cache turns over. */
function recordValues({ plan, values }: PlannedCommit): Clauses {
  const recorded = values.tailClauses(plan);
  if (plan.turnover === undefined) return recorded;
  const turnover = { ':turnover': encodeTurnover(plan.turnover) };
  return joinClauses([recorded, { set: [`${TAIL.turnover} = :turnover`], values: turnover }]);
}

export function refOf({ parts, opensSegment }: StreamCommitPlan, ulid: Ulid): TailRef {
  return {
    ulid,
    count: parts.reduce((sum, { part }) => sum + part.count, 0),
    bytes: parts.reduce((sum, { part }) => sum + part.bytes, 0),
    timeMs: parts.at(-1)?.part.timeMs ?? 0,
    opensSegment,
  };
}

/** Counts the messages before the commit's last request (SPEC O2). */
export function beforeLast({ parts }: StreamCommitPlan): number {
  return parts.slice(0, -1).reduce((sum, { part }) => sum + part.count, 0);
}
