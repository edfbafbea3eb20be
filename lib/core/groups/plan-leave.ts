/**
 * Plans a member's departure. Its messages become available immediately and its claims can no longer be settled (SPEC
 * S16).
 */
import type { GroupChange } from './group-change.ts';
import { CLAIM_CHANGES_MAX, planWhatFits } from './group-change.ts';
import { asReleased, type Claim, laneOfClaim, memberBy } from './group-state.ts';
import type { GroupView } from './group-view.ts';
import { inLane, laneView } from './group-view.ts';
import { lanesOfMember } from './plan-lanes.ts';
import { moveRows, nextStructure, requeueExpired } from './plan-maintenance.ts';
import { renumbered } from './plan-receive.ts';

/**
 * The most single-message claims that one write of a departure ends. Each may write several rows, and all must fit in
 * one transaction.
 */
const SINGLES_MAX = 20;

export type LeaveStep =
  | { readonly kind: 'leave'; readonly change: GroupChange }
  /** A step for a member whose claims exceed one write. Apply this change and plan again. */
  | { readonly kind: 'release'; readonly change: GroupChange }
  | { readonly kind: 'unknown' };

/**
 * Plans the next step of a member's departure. The lanes of {@link lanesOfMember} must be loaded. `isUnstarted` says
 * that the member has started none of its messages.
 */
export function planLeave(view: GroupView, key: string, isUnstarted = false): LeaveStep {
  const [, index] = lanesOfMember(view.state, key);
  const departure = { key, isUnstarted };
  return (
    (index === undefined ? undefined : leaveLane(view, departure, index)) ??
    leaveRoot(view, departure)
  );
}

interface Departure {
  readonly key: string;
  readonly isUnstarted: boolean;
}

function leaveLane(
  view: GroupView,
  { key, isUnstarted }: Departure,
  index: number,
): LeaveStep | undefined {
  const lane = laneView(view, index);
  const member = memberBy(lane.state, key);
  if (member === undefined) return undefined;
  const own = [...lane.state.claims.values()].filter(({ order }) => order === member.order);
  if (own.length > 0)
    return {
      kind: 'release',
      change: planWhatFits(own, (some) => inLane(index, releaseClaims(lane, some, isUnstarted))),
    };
  const change = inLane(index, { structure: { ...nextStructure(lane), gone: [key] } });
  return { kind: memberBy(view.state, key) ? 'release' : 'leave', change };
}

function leaveRoot(view: GroupView, { key, isUnstarted }: Departure): LeaveStep {
  const { state, nowMs } = view;
  const member = memberBy(state, key);
  if (member === undefined) return { kind: 'unknown' };
  const own = [...state.claims.values()].filter(({ order }) => order === member.order);
  if (own.length > (view.settings.queue ? 0 : CLAIM_CHANGES_MAX))
    return {
      kind: 'release',
      change: planWhatFits(own.toReversed(), (some) => releaseClaims(view, some, isUnstarted)),
    };
  // Expiring a single-message claim would count as a failure, and leaving is not one.
  const singles = own.filter(({ isSingle }) => isSingle && !isUnstarted);
  const back = releaseClaims(view, singles.slice(0, SINGLES_MAX));
  if (singles.length > SINGLES_MAX) return { kind: 'release', change: back };
  const { structure, claims = [] } = renumbered(
    view,
    own.filter((claim) => !singles.includes(claim)),
    (claim) =>
      isUnstarted ? asReleased(claim) : { deadlineMs: Math.min(claim.deadlineMs, nowMs) },
  );
  const change = {
    structure: { ...structure, gone: [key] },
    claims: [...claims, ...back.claims],
    rows: back.rows,
  };
  return { kind: 'leave', change };
}

/** Releases as many of the numbered claims as fit in one write. Undefined if none is open. Their lanes must be loaded. */
export function planRequeue(view: GroupView, numbers: readonly number[]): GroupChange | undefined {
  for (const [index, some] of Map.groupBy(numbers, laneOfClaim)) {
    const lane = laneView(view, index);
    const open = some.flatMap((n) => lane.state.claims.get(n) ?? []);
    if (open.length > 0)
      return planWhatFits(open, (claims) => inLane(index, releaseClaims(lane, claims)));
  }
  return undefined;
}

function releaseClaims(view: GroupView, claims: readonly Claim[], isUnstarted = false) {
  const moves = claims.map((claim) =>
    requeueExpired(view, isUnstarted ? asReleased(claim) : claim, claim.runs),
  );
  return { claims: claims.map((before) => ({ before })), rows: moveRows(view, moves) };
}
