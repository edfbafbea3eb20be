/**
 * The messages that passed a group's filter but never had an attempt: they were deferred behind another message, or
 * released unstarted. A changed filter still applies to them (SPEC F9).
 */
import { attemptOf, type DeliveryRow, partsOfRow, runsOfRows } from './delivery-row.ts';
import { type GroupChange, planWhatFits } from './group-change.ts';
import { type Claim, type GroupState, isReleased } from './group-state.ts';
import { type GroupView, retainedRuns } from './group-view.ts';
import {
  common,
  fromOffset,
  NO_OFFSETS,
  type OffsetRuns,
  unionOfAll,
  without,
} from './offset-runs.ts';
import { planRemoval } from './plan-claim.ts';

export function neverDelivered(view: GroupView): OffsetRuns {
  const claims = [...view.state.claims.values()];
  const unattempted = unionOfAll([
    ...view.rows.map((row) => unattemptedOf(row, view.state)),
    ...claims.filter(({ ofRows }) => !ofRows).map(({ runs }) => runs),
  ]);
  const started = runsOfRows(claims.filter((claim) => !isUnstarted(claim)));
  return retainedRuns(view, without(unattempted, started));
}

function isUnstarted(claim: Claim): boolean {
  return isReleased(claim) && claim.expiries === 0;
}

/** The row's messages that never had an attempt. It checks the history too, because a redrive resets only the counters. */
function unattemptedOf(row: DeliveryRow, { outbox }: GroupState): OffsetRuns {
  const hasHistory = partsOfRow(row).some(({ history }) => history.length > 0);
  if (attemptOf(row, 0) > 1 || row.delays > 0 || hasHistory) return NO_OFFSETS;
  // A returned dead letter has no history either. Only a scan puts messages into the row of a key.
  return row.key === undefined ? fromOffset(row.runs, outbox?.returns?.end ?? 0) : row.runs;
}

/** Finishes as many of these {@link neverDelivered} messages as fit in one write. They are not counted as dropped. */
export function planExclusion(view: GroupView, excluded: OffsetRuns): GroupChange {
  const parts = [...view.rows, ...view.state.claims.values()]
    .map(({ runs }) => common(runs, excluded))
    .filter((runs) => runs.length > 0);
  return planWhatFits(parts, (some) => planRemoval(view, unionOfAll(some)));
}
