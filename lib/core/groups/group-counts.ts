/** Monitoring counts for a group. Lag and delivery rows are reported separately (SPEC S10). */

import { withoutLines } from '../fairness/group-lines.ts';
import { type Offset, offset } from '../log/ids.ts';
import { countOfRows, runsOfRows } from './delivery-row.ts';
import { isOverLimit } from './fail-delivery.ts';
import { committedOf } from './group-state.ts';
import {
  allViews,
  expiredClaims,
  type GroupView,
  idleRows,
  inFlightRuns,
  retainedRuns,
  unscannedRuns,
} from './group-view.ts';
import { heldRuns } from './held-messages.ts';
import { countOf, firstOf, unionOf } from './offset-runs.ts';
import { droppedCount } from './plan-drops.ts';

export interface GroupCounts {
  readonly committed: Offset;
  readonly claimed: Offset;
  /** The number of retained messages from the committed offset on. */
  readonly lag: number;
  /** Messages awaiting redelivery, whether or not they are due. Includes those of expired claims. */
  readonly ready: number;
  readonly inflight: number;
  readonly deferred: number;
  /** New messages in the rows of lines. */
  readonly inLines: number;
  readonly dead: number;
  /** Messages that were removed or lost before the group had finished them (SPEC S19). */
  readonly dropped: number;
  /** The lowest offset that is neither acknowledged nor dead, if any. A dead message counts while it holds. */
  readonly oldest: Offset | undefined;
}

/** The retained messages in rows that a view does not hold. */
export interface ColdCounts {
  readonly parked: number;
  /** The number of parked messages that wait in lines for their key's turn. */
  readonly inLines?: number;
  readonly dead: number;
  /** The number of messages that were removed from the stream, but are still in parked or dead rows. */
  readonly dropped?: number;
  readonly oldestParked?: Offset | undefined;
}

/** Counts a group's messages by their state. Every lane in use must be loaded. */
export function countGroup(view: GroupView, cold: ColdCounts): GroupCounts {
  const { state, first, next } = view;
  const views = allViews(view);
  const {
    ready = [],
    deferred = [],
    dead = [],
  } = Object.groupBy(idleRows(view), ({ row }) =>
    isOverLimit(row, view.settings) ? 'dead' : row.state,
  );
  // The lanes themselves are more recent than the root's summary of them.
  const committed = offset(
    Math.min(...views.map((one) => committedOf({ ...one.state, lanes: [] }, first))),
  );
  const { inLines = 0 } = cold;
  const inClaims = retainedRuns(view, unionOf(...views.map(inFlightRuns)));
  const expired = countOf(retainedRuns(view, runsOfRows(views.flatMap(expiredClaims))));
  const unparked = state.lanes ? committed : committedOf(withoutLines(state), first);
  const lowest = [...ready, ...deferred, { runs: inClaims }, { runs: heldRuns(view) }].reduce(
    (least, { runs }) => Math.min(least, firstOf(runs) ?? least),
    Math.min(unparked, cold.oldestParked ?? unparked),
  );
  return {
    committed,
    claimed: offset(Math.max(Math.min(state.claimed, next), first)),
    lag: Math.max(next - committed, 0),
    ready: countOfRows(ready) + cold.parked - inLines + expired,
    inflight: countOf(inClaims) - expired,
    deferred: countOfRows(deferred),
    inLines,
    dead: countOfRows(dead) + cold.dead,
    dropped: droppedCount(view) + (cold.dropped ?? 0),
    oldest: lowest < next ? offset(lowest) : undefined,
  };
}

/** The messages that are neither finished nor dead. Every lane in use must be loaded. */
export function unfinishedCount(
  view: GroupView,
  { ready, inflight, deferred, inLines }: GroupCounts,
): number {
  const reserved = allViews(view).map(({ state }) => state.reserved ?? []);
  return (
    countOf(retainedRuns(view, unionOf(unscannedRuns(view), ...reserved))) +
    inLines +
    ready +
    inflight +
    deferred
  );
}
