/** Merges the claims of one member, so that messages leased one by one do not use up the queue's claims (SPEC AM13). */
import { runsOfRows } from '../groups/delivery-row.ts';
import { CLAIM_CHANGES_MAX, type GroupChange } from '../groups/group-change.ts';
import { type Claim, isExpired, laneOfClaim, NO_REQUEST } from '../groups/group-state.ts';
import { type GroupView, inLane, laneView, unloadedLanes } from '../groups/group-view.ts';
import { common, countOf } from '../groups/offset-runs.ts';
import { offset } from '../log/ids.ts';
import { ROWS_MAX } from './queue-order.ts';

/** With {@link ROWS_MAX}, keeps the settlement of a merged claim within one write. */
const MESSAGES_MAX = 2_000;

export interface PlannedMerge {
  readonly change: GroupChange;
  /** The first of these claims takes over the messages of the others. */
  readonly numbers: readonly number[];
}

/** Undefined if no two of the claims can be merged. The lanes in use and the rows must be loaded. */
export function planMerge(view: GroupView, numbers: readonly number[]): PlannedMerge | undefined {
  for (const [index, some] of Map.groupBy(numbers, laneOfClaim)) {
    // A lane that is no longer in use has no claims.
    if (unloadedLanes(view, [index]).length > 0) continue;
    const lane = laneView(view, index);
    const open = some
      .flatMap((n) => lane.state.claims.get(n) ?? [])
      .filter((claim) => !isExpired(claim, view.nowMs));
    for (const alike of Map.groupBy(open, ({ order, ofRows }) => `${order} ${ofRows}`).values()) {
      const [first, ...others] = firstThatFit(lane, alike);
      if (first === undefined || others.length === 0) continue;
      const claims = [
        { before: first, after: merged(first, others) },
        ...others.map((before) => ({ before })),
      ];
      return { change: inLane(index, { claims }), numbers: claims.map(({ before }) => before.n) };
    }
  }
  return undefined;
}

/** The first consecutive claims that fit in one, skipping those that are already full. */
function firstThatFit({ rows }: GroupView, claims: readonly Claim[]): readonly Claim[] {
  let taken: readonly Claim[] = [];
  for (const claim of claims) {
    const runs = runsOfRows([...taken, claim]);
    const fits =
      taken.length < CLAIM_CHANGES_MAX &&
      countOf(runs) <= MESSAGES_MAX &&
      rows.filter((row) => common(row.runs, runs).length > 0).length <= ROWS_MAX;
    if (!fits && taken.length > 1) break;
    taken = fits ? [...taken, claim] : [claim];
  }
  return taken;
}

/** Drops the settlement hashes, because a requeued message can rejoin the claim and be settled the same way again. */
function merged(
  { last: _last, earlier: _earlier, ...first }: Claim,
  others: readonly Claim[],
): Claim {
  const all = [first, ...others];
  return {
    ...first,
    request: NO_REQUEST,
    runs: runsOfRows(all),
    first: offset(Math.min(...all.map((claim) => claim.first))),
    end: offset(Math.max(...all.map(({ end }) => end))),
    revision: first.revision + 1,
    deadlineMs: Math.max(...all.map(({ deadlineMs }) => deadlineMs)),
    isSingle: false,
  };
}
