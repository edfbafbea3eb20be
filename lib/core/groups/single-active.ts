/** The delivery order of a single_active group without key ordering: the earliest available message is next (SPEC S16). */

import { type DeliveryRow, runsOfRows } from './delivery-row.ts';
import { backOffMs, type GroupSettings } from './group.ts';
import {
  expiredClaims,
  type GroupView,
  idleRows,
  type Returned,
  retainedRuns,
} from './group-view.ts';
import { belowOffset, firstOf } from './offset-runs.ts';

/** Whether the group delivers strictly by offset. A queue orders its rows by rank instead. */
export function isOffsetOrdered({ mode, ordering, queue }: GroupSettings): boolean {
  return mode === 'single_active' && ordering === 'none' && queue === undefined;
}

/**
 * Whether the row was returned without a backoff or delay, and so keeps its place. Such a row is due on every clock,
 * and is not parked, because parked rows are read by due time. `max_in_flight` bounds their number, which would not
 * hold for the rows of a redrive.
 */
export function keepsPlace(row: DeliveryRow, settings: GroupSettings): boolean {
  if (!isOffsetOrdered(settings) || row.delays > 0) return false;
  return row.failures === 0
    ? row.history.length === 0
    : backOffMs(settings.backOff, row.failures) === 0;
}

export function isDue(row: DeliveryRow, { settings, nowMs }: GroupView): boolean {
  if (settings.ordering === 'stream' && row.state === 'deferred') return true;
  return row.dueMs <= nowMs || keepsPlace(row, settings);
}

/** The source of the earliest returned message, up to the first message of another source. */
export function earliestReturned(view: GroupView): Returned | undefined {
  const due = idleRows(view).filter(({ row }) => isDue(row, view));
  const sources: Returned[] = [
    { kind: 'rows', candidates: runsOfRows(due) },
    ...expiredClaims(view).map(
      (claim) => ({ kind: 'expired', claim, candidates: retainedRuns(view, claim.runs) }) as const,
    ),
  ];
  const startOf = ({ candidates }: Returned) => firstOf(candidates) ?? view.next;
  const [first, second] = sources
    .filter(({ candidates }) => candidates.length > 0)
    .sort((a, b) => startOf(a) - startOf(b));
  return first && second
    ? { ...first, candidates: belowOffset(first.candidates, startOf(second)) }
    : first;
}
