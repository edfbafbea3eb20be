/**
 * Finds the messages that dead ones hold back. Under `on_failure: hold`, a dead message keeps its place in the order,
 * like a retry that is never due (SPEC S25). Nothing is stored for this but the dead rows, which receives then read.
 */
import { countOfRows, runsOfRows } from './delivery-row.ts';
import { type GroupView, retainedRuns } from './group-view.ts';
import { firstOf, NO_OFFSETS, type OffsetRuns } from './offset-runs.ts';

/** The number of dead messages that holds back every key. It bounds the dead rows that a receive reads. */
export const HELD_MAX = 1_000;

/** Whether deliveries depend on the dead rows. */
export function isHolding({ settings, state }: Pick<GroupView, 'settings' | 'state'>): boolean {
  return settings.onFailure === 'hold' && (state.totals.dead > 0 || state.needsRecount === true);
}

/** The dead messages that hold back their successors. */
export function heldRuns(view: GroupView): OffsetRuns {
  return view.held ? retainedRuns(view, runsOfRows(view.held)) : NO_OFFSETS;
}

export function isAtHoldLimit({ held = [] }: GroupView): boolean {
  return countOfRows(held) >= HELD_MAX;
}

/** The offset from which every message is held back, whatever its key. */
export function heldFrom(view: GroupView): number {
  const lowest = firstOf(heldRuns(view));
  if (isAtHoldLimit(view)) return lowest ?? view.first;
  return (view.settings.ordering === 'stream' ? lowest : undefined) ?? Number.POSITIVE_INFINITY;
}
