/**
 * Timestamps never decrease (SPEC O18), so after a clock was ahead, new messages are stamped in the future. A queue then
 * records when they arrived, so that they still expire (SPEC Q6).
 */
import type { GroupChange } from '../groups/group-change.ts';
import { type QueueView, withQueueState } from './plan-sweep.ts';
import { type Arrival, EMPTY_INDEX, isExpiring } from './queue-state.ts';

/** Above the normal skew between instances. */
const AHEAD_MS_MIN = 2_000;
/** Every claim rewrites the item that holds the entries. */
const ARRIVALS_MAX = 24;

export function isStampedAhead(timeMs: number, nowMs: number): boolean {
  return timeMs - nowMs >= AHEAD_MS_MIN;
}

/** Records that all messages have arrived by now, if the newest timestamp does not show that. */
export function planArrival(view: QueueView, newestMs: number): GroupChange | undefined {
  const { rules, queue, first, next, nowMs } = view;
  if (!isExpiring(rules) || !isStampedAhead(newestMs, nowMs) || first === next) return undefined;
  const earlier = queue.arrivals.filter(({ end }) => end > first);
  if ((earlier.at(-1)?.end ?? 0) >= next) return undefined;
  const arrivals = thinned([...earlier, { end: next, atMs: nowMs }]);
  // The index has expiries that were computed while the clock was ahead.
  return withQueueState(view, { arrivals, ...(earlier.length === 0 && EMPTY_INDEX) });
}

/** Drops the entry whose messages lose the least precision by taking the time of the next one. */
function thinned(all: readonly Arrival[]): readonly Arrival[] {
  if (all.length <= ARRIVALS_MAX) return all;
  const spans = all.slice(2).map(({ atMs }, at) => atMs - (all[at]?.atMs ?? 0));
  return all.toSpliced(spans.indexOf(Math.min(...spans)) + 1, 1);
}

/**
 * The time from which a message's expiry counts. A timestamp that the clock has reached always wins, so that a clock
 * that was briefly behind makes nothing expire early.
 */
export function arrivalMs(
  { queue, nowMs }: QueueView,
  { offset, timeMs }: { readonly offset: number; readonly timeMs: number },
): number {
  if (timeMs <= nowMs) return timeMs;
  return Math.min(timeMs, queue.arrivals.find(({ end }) => offset < end)?.atMs ?? timeMs);
}
