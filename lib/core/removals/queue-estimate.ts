/** Estimates what a change removes from a queue, in the order of a sweep (SPEC T33, T34, T50). */
import { type DeliveryRow, runsOfRows } from '../groups/delivery-row.ts';
import { isOverLimit } from '../groups/fail-delivery.ts';
import { allViews, unscannedRuns } from '../groups/group-view.ts';
import {
  belowOffset,
  common,
  countOf,
  type OffsetRuns,
  takeLowest,
  unionOf,
  without,
} from '../groups/offset-runs.ts';
import {
  abandonedAtMs,
  depthOf,
  leasedRuns,
  lengthOf,
  type QueueView,
  readyCount,
} from '../queues/plan-sweep.ts';
import { rankOfRow } from '../queues/queue-order.ts';
import { indexKey, LAST_RANK, sizeKey } from '../queues/queue-state.ts';
import type { Change, Estimate } from './removal.ts';

/** The two views differ only in their settings. */
export interface QueueFacts extends Change<QueueView> {
  /** Not needed if only `max_length` can remove messages. */
  readonly parked: readonly DeliveryRow[];
  /** The messages below this offset have reached the new `message_ttl`. */
  readonly expiredTo: number;
  /** The kept messages, which go with the queue. Needed only if `expires` is lowered. */
  readonly kept?: number;
}

/** `overBytes` is the number of messages of {@link overflowCandidates} that do not fit in `max_length_bytes`. */
export function estimateQueue(facts: QueueFacts, overBytes: number): Estimate {
  const { before, after, kept = 0 } = facts;
  const hasRoute = after.settings.deadLetter !== undefined;
  const unsent = before.settings.deadLetter && !hasRoute ? after.state.totals.dead : 0;
  const atOnce = countRemoved(facts, overBytes) + unsent;
  const idleMs = loweredExpiresMs(facts);
  const fate = hasRoute && atOnce > 0 ? { isDeadLettered: true as const } : {};
  if (idleMs === undefined) return { messages: atOnce, held: 0, ...fate };
  const messages = depthOf(after) + unsent + kept;
  if (abandonedAtMs(after) <= after.nowMs) return { messages, held: 0, idleMs };
  return { messages, held: messages - atOnce, idleMs, ...fate };
}

/** The new `expires`, if the change lowers it. */
export function loweredExpiresMs({ before, after }: Change<QueueView>): number | undefined {
  const idleMs = after.rules.expiresMs ?? Number.POSITIVE_INFINITY;
  return idleMs < (before.rules.expiresMs ?? Number.POSITIVE_INFINITY) ? idleMs : undefined;
}

/** The `max_length_bytes` that may drop messages. Undefined if the queue's own count of its bytes shows that it drops none. */
export function bytesLimitToCheck(view: QueueView): number | undefined {
  const { rules, queue, next } = view;
  if (!rules.dropsHead || rules.maxBytes === null || readyCount(view) <= 0) return undefined;
  const isCounted =
    sizeKey(queue.key) === sizeKey(indexKey(rules)) &&
    queue.indexed >= next &&
    queue.uncounted.length === 0;
  return isCounted && queue.bytes <= rules.maxBytes ? undefined : rules.maxBytes;
}

/** The messages that a length limit can drop, in one set for each priority. The lowest comes first, as it goes first (SPEC Q5). */
export function overflowCandidates(facts: QueueFacts): readonly OffsetRuns[] {
  const alive = without(waitingOffsets(facts), deadOffsets(facts));
  const urgent = [...facts.after.rows, ...facts.parked].filter((row) => rankOfRow(row) < LAST_RANK);
  const byRank = [...Map.groupBy(urgent, rankOfRow)].sort(([a], [b]) => b - a);
  return [
    without(alive, runsOfRows(urgent)),
    ...byRank.map(([, rows]) => common(alive, runsOfRows(rows))),
  ];
}

function waitingOffsets({ after, parked }: QueueFacts): OffsetRuns {
  const inRows = runsOfRows([...after.rows, ...parked]);
  return without(unionOf(inRows, ...allViews(after).map(unscannedRuns)), leasedRuns(after));
}

/** These go before the length limits apply. */
function deadOffsets(facts: QueueFacts): OffsetRuns {
  const { after, expiredTo } = facts;
  const waiting = waitingOffsets(facts);
  const failed = after.rows.filter((row) => isOverLimit(row, after.settings));
  return unionOf(belowOffset(waiting, expiredTo), common(waiting, runsOfRows(failed)));
}

function countRemoved(facts: QueueFacts, overBytes: number): number {
  const { before, after, parked } = facts;
  const dead = deadOffsets(facts);
  const overflow = Math.max(overLength(after) - countOf(dead), overBytes, 0);
  // A parked message dies of its failures only when its turn comes. Until then it counts towards the length limits.
  const failed = parked.filter(
    (row) => isOverLimit(row, after.settings) && !isOverLimit(row, before.settings),
  );
  const gone = unionOf(dead, takeInOrder(overflowCandidates(facts), overflow));
  return countOf(dead) + overflow + countOf(without(runsOfRows(failed), gone));
}

function overLength(view: QueueView): number {
  const { dropsHead, maxLength } = view.rules;
  if (!dropsHead || maxLength === null) return 0;
  return Math.min(lengthOf(view) - maxLength, readyCount(view));
}

function takeInOrder(sets: readonly OffsetRuns[], max: number): OffsetRuns {
  const taken: OffsetRuns[] = [];
  let left = max;
  for (const set of sets) {
    const some = takeLowest(set, left);
    taken.push(some);
    left -= countOf(some);
  }
  return unionOf(...taken);
}
