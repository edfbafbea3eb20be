/**
 * Plans the change that leases messages to a member, conditional on the version that was read. The claim's number is
 * the group's new version (SPEC S2, S5, S13).
 */

import { assert } from '../assert.ts';
import { type Offset, offset } from '../log/ids.ts';
import { withoutOffers } from '../queues/queue-state.ts';
import { isUnguardedLastAttempt } from './crashes.ts';
import { type DeliveryRow, FRESH, runsOfRows } from './delivery-row.ts';
import type { GroupChange } from './group-change.ts';
import { type RowChange, rowChanges, type Structure } from './group-change.ts';
import {
  asReleased,
  CLAIM_RUNS_MAX,
  type Claim,
  expiriesAfter,
  laneOfClaim,
  type Member,
} from './group-state.ts';
import {
  type GroupView,
  idleRows,
  inLane,
  laneView,
  retainedRuns,
  scannedBetween,
  unscannedRuns,
} from './group-view.ts';
import { type KeyOf, offsetsByKey } from './key-order.ts';
import { claimCheckMs } from './next-check.ts';
import { admitFresh } from './next-messages.ts';
import {
  belowOffset,
  countOf,
  endOfRuns,
  firstOf,
  type OffsetRuns,
  runsOf,
  takeLowest,
  unionOf,
  without,
} from './offset-runs.ts';
import { cutClaims, withDrop } from './plan-drops.ts';
import { handOver, hasReservation, laneFor } from './plan-lanes.ts';
import { moveRows, nextStructure, requeueExpired } from './plan-maintenance.ts';
import { openClaimsOf, type Receiver } from './plan-receive.ts';
import { shortHash } from './short-hash.ts';

export interface PlannedClaim {
  readonly change: GroupChange;
  /** The new claim. It is undefined when none of the scanned messages is deliverable. */
  readonly claim?: Claim;
}

export interface ClaimContext {
  readonly view: GroupView;
  readonly receiver: Receiver;
  readonly member: Member;
  /** Looks up a message's key. It is set when the group orders by key. */
  readonly keyOf?: KeyOf;
}

export function planRowClaim(context: ClaimContext, taken: OffsetRuns): PlannedClaim {
  const claim = newClaim(context, taken, { ofRows: true, expiries: 0 });
  return { claim, change: claimChange(context, claim, {}) };
}

/** Claims new messages from lines. `structure` has the change that takes them out of the waiting ones. */
export function planTurnClaim(
  context: ClaimContext,
  taken: OffsetRuns,
  structure: Structure,
): Required<PlannedClaim> {
  const claim = newClaim(context, taken, { ofRows: false, expiries: 0 });
  return { claim, change: claimChange(context, claim, { structure }) };
}

/** Takes over an expired claim. Messages not taken become rows for other members. */
export function planTakeover(
  context: ClaimContext,
  before: Claim,
  taken: OffsetRuns,
): PlannedClaim {
  const { view } = context;
  const left = without(retainedRuns(view, before.runs), taken);
  const rows = left.length === 0 ? [] : moveRows(view, [requeueExpired(view, before, left)]);
  const release = { claims: [{ before }], rows };
  if (taken.length === 0) return { change: release };
  const claim = newClaim(context, taken, {
    ofRows: before.ofRows,
    expiries: expiriesAfter(before),
  });
  return { claim, change: claimChange(context, claim, release) };
}

export interface ScannedRange {
  /** The offset at which the scan began. It defaults to the first unscanned one. */
  readonly from?: number;
  /** The offsets in [claimed, passedTo) that match the group's filters. */
  readonly matched: OffsetRuns;
  readonly passedTo: Offset;
}

/** Advances the cursor past the scanned messages. Those blocked by their key become deferred rows. */
export function planFreshClaim(
  context: ClaimContext,
  { from = 0, matched, passedTo }: ScannedRange,
  max: number,
): PlannedClaim {
  const { view, receiver, member, keyOf } = context;
  const index = laneFor(view, receiver);
  const sourceLane = hasReservation(view, index) ? index : 0;
  const source = laneView(view, sourceLane);
  const ordered = admitFresh(context, matched, max);
  const claimed = takeLowest(ordered.deliverable, max, CLAIM_RUNS_MAX);
  const isCut = countOf(claimed) + countOf(ordered.blocked) < countOf(matched);
  const end = isCut ? endOfRuns(claimed) : passedTo;
  assert(end > (firstOf(unscannedRuns(source)) ?? end), 'a scan must advance the cursor');
  const scan = {
    structure: { ...nextStructure(source), ...scannedBetween(source, from, end) },
    rows: keyOf ? deferMessages(view, belowOffset(ordered.blocked, end), keyOf) : [],
  };
  if (claimed.length === 0) return { change: inLane(sourceLane, scan) };
  const claim = newClaim(context, claimed, { ofRows: false, expiries: 0 });
  if (sourceLane === 0) return { claim, change: claimChange(context, claim, scan) };
  return {
    claim,
    change: inLane(sourceLane, { ...scan, members: [member], claims: [{ after: claim }] }),
  };
}

/** The share of a scan's blocked messages at which a key gets rows of its own. */
const BUSY_KEY_SHARE = 1 / 8;
/**
 * The number of waiting messages at which a key gets rows of its own. The shared rows of 64 smaller keys then stay
 * below `DEFERRED_MAX`.
 */
const BUSY_KEY_MESSAGES = 128;
/** The most keys that get rows of their own in one scan. Each takes one row of the scan's write. */
const BUSY_KEYS_MAX = 64;
/** The number of runs up to which a key's last row is extended. Each extension rewrites it. */
const KEY_ROW_RUNS_MAX = 256;

/**
 * Puts the messages that wait for their key into deferred rows. Evenly spread keys share a row, or a claim's row limit
 * would cap the number of keys in it.
 */
function deferMessages(view: GroupView, blocked: OffsetRuns, keyOf: KeyOf): readonly RowChange[] {
  const deferred = {
    ...FRESH,
    state: 'deferred',
    dueMs: view.nowMs,
    epoch: view.state.epoch,
  } as const;
  const [before, after]: [DeliveryRow[], DeliveryRow[]] = [[], []];
  for (const [key, offsets] of busyKeys(view, blocked, keyOf)) {
    const last = view.rows.findLast((row) => row.key === key);
    const extended = last && last.runs.length < KEY_ROW_RUNS_MAX ? [last] : [];
    before.push(...extended);
    after.push({
      ...deferred,
      ...extended[0],
      epoch: deferred.epoch,
      key,
      runs: unionOf(runsOfRows(extended), runsOf(offsets)),
    });
  }
  const runs = without(blocked, runsOfRows(after));
  return rowChanges(before, runs.length === 0 ? after : [...after, { ...deferred, runs }]);
}

/** The blocked messages of the keys that get rows of their own, by the hash of the key. */
function busyKeys(
  view: GroupView,
  blocked: OffsetRuns,
  keyOf: KeyOf,
): readonly (readonly [string, readonly Offset[]])[] {
  if (blocked.length === 0) return [];
  const shareMin = countOf(blocked) * BUSY_KEY_SHARE;
  const shared = offsetsByKey(runsOfRows(idleRows(view, 0)), keyOf);
  return [...offsetsByKey(blocked, keyOf)]
    .filter(
      ([key, { length }]) =>
        length >= shareMin || length + (shared.get(key)?.length ?? 0) >= BUSY_KEY_MESSAGES,
    )
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, BUSY_KEYS_MAX)
    .map(([key, offsets]) => [shortHash(key), offsets]);
}

function newClaim(
  context: ClaimContext,
  runs: OffsetRuns,
  origin: Pick<Claim, 'ofRows' | 'expiries'>,
): Claim {
  const { view, receiver } = context;
  const n = laneView(view, laneFor(view, receiver)).state.version + 1;
  const claim = claimOf(context, { n, runs }, origin);
  if (receiver.isGateway || !isUnguardedLastAttempt(view, claim)) return claim;
  // The member of a super stream may have claims in other partitions (SPEC S22).
  const isAlone =
    receiver.isAssigned === undefined && openClaimsOf(view, receiver.key).length === 0;
  return { ...claim, isSingle: isAlone };
}

export function claimOf(
  { view, receiver, member }: ClaimContext,
  { n, runs }: Pick<Claim, 'n' | 'runs'>,
  { ofRows, expiries }: Pick<Claim, 'ofRows' | 'expiries'>,
): Claim {
  const first = firstOf(runs);
  assert(first !== undefined, 'a claim must contain at least one message');
  return {
    n,
    order: member.order,
    request: receiver.push?.request ?? receiver.request,
    runs,
    first,
    end: offset(endOfRuns(runs)),
    revision: 0,
    deadlineMs: view.nowMs + receiver.leaseMs,
    expiries,
    ofRows,
    isSingle: countOf(runs) === 1 && !receiver.push,
  };
}

/** Adds the claim to the root's change that provides its messages. */
function claimChange(
  { view, receiver, member }: ClaimContext,
  claim: Claim,
  root: GroupChange,
): GroupChange {
  if (laneOfClaim(claim.n) !== 0) return handOver(view, receiver, { root, claim, member });
  // A single-message lease must expire even if no member polls (PROTOCOL R14).
  const { leaseDueMs = Number.POSITIVE_INFINITY } = view.state;
  const checkMs = claimCheckMs(view, claim);
  const structure = {
    ...nextStructure(view),
    ...root.structure,
    ...withoutOffers(view.state, claim.runs),
    ...(checkMs < leaseDueMs && { leaseDueMs: checkMs }),
  };
  return {
    ...root,
    structure,
    members: [member],
    claims: [...(root.claims ?? []), { after: claim }],
  };
}

/** Undoes a claim that never reached its member, without counting an attempt. */
export function planUnclaim(view: GroupView, claim: Claim): GroupChange {
  const index = laneOfClaim(claim.n);
  return inLane(index, {
    claims: [{ before: claim }],
    rows: moveRows(laneView(view, index), [requeueExpired(view, asReleased(claim), claim.runs)]),
  });
}

/** Removes messages from claims and rows. It is versioned, so that a concurrent receive cannot claim them. */
export function planRemoval(view: GroupView, runs: OffsetRuns): GroupChange {
  const claims = cutClaims(view.state.claims.values(), runs);
  return { structure: nextStructure(view), claims, rows: moveRows(view, [{ runs }]) };
}

/** Removes permanently lost messages so that they block nothing (SPEC O16). */
export function planLost(view: GroupView, runs: OffsetRuns): GroupChange {
  const change = planRemoval(view, runs);
  return withDrop(view, change, { runs });
}
