/**
 * Accounts for messages that retention removed, or that storage lost, before a group had finished them (SPEC T10, S19).
 * The write that makes the group forget them also counts them, so each is counted once.
 */

import { EMPTY_OUTBOX } from '../dead-letters/outbox.ts';
import { withParkedCounts } from '../fairness/group-lines.ts';
import { offset } from '../log/ids.ts';
import type { Gap } from '../log/position.ts';
import { type QueueState, REBUILD } from '../queues/queue-state.ts';
import { type DeliveryRow, rowOffset, runsOfRows } from './delivery-row.ts';
import {
  type ClaimChange,
  type Drop,
  type GroupChange,
  nextVersionOf,
  planWhatFits,
} from './group-change.ts';
import { type Claim, isExpired } from './group-state.ts';
import {
  allViews,
  expiredClaims,
  type GroupView,
  inFlightRuns,
  unscannedRuns,
} from './group-view.ts';
import { FOLLOW_UP_MS } from './next-check.ts';
import {
  belowOffset,
  countOf,
  endOfRuns,
  firstOf,
  type OffsetRuns,
  runOf,
  unionOf,
  without,
} from './offset-runs.ts';
import { planMoves } from './row-moves.ts';

export interface DropPlan {
  readonly change: GroupChange;
  /** The messages that a member would still have received. */
  readonly gap?: Gap;
}

/** Adds the messages to the group's count. Those below the first retained offset were removed, and the others lost. */
export function withDrop(
  view: GroupView,
  change: GroupChange,
  { runs, first = view.first }: { readonly runs: OffsetRuns; readonly first?: number },
): GroupChange {
  if (runs.length === 0) return change;
  const removed = belowOffset(runs, first);
  const drops: Drop[] = [
    { reason: 'retention', runs: removed },
    { reason: 'lost', runs: without(runs, removed) },
  ];
  const outbox = change.structure?.outbox ?? view.state.outbox ?? EMPTY_OUTBOX;
  const queue = change.structure?.queue ?? view.state.queue;
  // A queue's check reclaims the storage that these messages have kept.
  const checkMs = view.settings.queue ? view.nowMs + FOLLOW_UP_MS : Number.POSITIVE_INFINITY;
  const dueMs = change.structure?.leaseDueMs ?? view.state.leaseDueMs ?? Number.POSITIVE_INFINITY;
  return {
    ...change,
    drops: drops.filter((drop) => drop.runs.length > 0),
    structure: {
      // Records no use, because a description can cause this write (SPEC T8).
      ...nextVersionOf(view.state),
      ...change.structure,
      outbox: { ...outbox, dropped: outbox.dropped + countOf(runs) },
      ...(queue && { queue: withoutDropped(queue, runs) }),
      ...(checkMs < dueMs && { leaseDueMs: checkMs }),
    },
  };
}

/**
 * A queue's state without dropped messages. Their sizes are unknown, so a queue that has counted them rebuilds its
 * index.
 */
function withoutDropped(queue: QueueState, runs: OffsetRuns): QueueState {
  const wasCounted = queue.bytes > 0 && belowOffset(runs, queue.indexed).length > 0;
  return { ...queue, ...(wasCounted && REBUILD), offered: without(queue.offered, runs) };
}

/** Counts the messages that a read found to be in a gap, as {@link withDrop} does. */
export function withGap(
  view: GroupView,
  change: GroupChange,
  { runs, gap }: { readonly runs: OffsetRuns; readonly gap: Gap },
): GroupChange {
  return withDrop(view, change, { runs, first: gap.lost ? view.first : gap.firstAvailable });
}

/** The next step that forgets removed messages. A leased message is left to its member, which can still finish it. */
export function planDrops(view: GroupView): DropPlan | undefined {
  if (view.first === 0) return undefined;
  const { first, obsolete = [] } = view;
  const isCut = ({ runs }: Claim) => (firstOf(runs) ?? first) < first;
  const claims = expiredClaims(view).filter(isCut);
  if (claims.length > 0) return dropFromClaims(view, claims);
  const rows = [...view.rows, ...obsolete].filter((row) => rowOffset(row) < first);
  if (rows.length === 0) return undefined;
  const leased = inFlightRuns(view);
  const removed = (some: readonly DeliveryRow[]) =>
    without(belowOffset(runsOfRows(some), first), leased);
  const idle = rows.filter((row) => removed([row]).length > 0);
  if (idle.length === 0) return undefined;
  const change = planWhatFits(idle, (some) => {
    const runs = removed(some);
    return withDrop(view, { rows: planMoves(some, [{ runs }], view.state.epoch) }, { runs });
  });
  const before = (change.rows ?? []).flatMap((one) => one.before ?? []);
  const isAwaited = ({ state }: DeliveryRow): boolean =>
    state !== 'dead' || view.settings.onFailure === 'hold';
  return {
    change: withParkedCounts(view, change),
    ...gapOf(view, removed(before.filter(isAwaited))),
  };
}

/** Takes removed messages out of expired claims. Those of a claim of rows are counted with their rows, in the next step. */
function dropFromClaims(view: GroupView, claims: readonly Claim[]): DropPlan {
  const removed = runOf(0, view.first);
  const change = planWhatFits(claims, (some) => {
    const runs = belowOffset(runsOfRows(some.filter(({ ofRows }) => !ofRows)), view.first);
    return withDrop(view, { claims: cutClaims(some, removed) }, { runs });
  });
  return { change, ...gapOf(view, runsOfRows(change.drops ?? [])) };
}

/** Removes the messages from the claims that have any of them. */
export function cutClaims(claims: Iterable<Claim>, removed: OffsetRuns): readonly ClaimChange[] {
  return [...claims].flatMap((before) => {
    const runs = without(before.runs, removed);
    if (countOf(runs) === countOf(before.runs)) return [];
    const after = { ...before, runs, revision: before.revision + 1 };
    return [runs.length === 0 ? { before } : { before, after }];
  });
}

export function gapOf({ first }: GroupView, runs: OffsetRuns): { readonly gap?: Gap } {
  const requested = firstOf(runs);
  if (requested === undefined) return {};
  const end = endOfRuns(runs);
  const firstAvailable = offset(Math.max(first, end));
  return {
    gap: { requested, firstAvailable, missing: countOf(runs), ...(end > first && { lost: true }) },
  };
}

/** Stores a plan's gap in the group until a member can be told. It is for changes outside a receive. */
export function withStoredGap({ state }: GroupView, { change, gap }: DropPlan): GroupChange {
  if (gap === undefined || change.structure === undefined) return change;
  return { ...change, structure: { ...change.structure, gap: joinGaps(state.gap, gap) } };
}

export function joinGaps(earlier: Gap | undefined, later: Gap): Gap {
  if (earlier === undefined) return later;
  return {
    ...earlier,
    ...later,
    requested: Math.min(earlier.requested, later.requested),
    firstAvailable: offset(Math.max(earlier.firstAvailable, later.firstAvailable)),
    missing: earlier.missing + later.missing,
  };
}

/**
 * The number of dropped messages. It includes removed ones that no write has counted yet, except those in parked and
 * dead rows.
 */
export function droppedCount(view: GroupView): number {
  const uncounted = allViews(view).map((one) => {
    const claims = [...one.state.claims.values()];
    const leased = runsOfRows(claims.filter((claim) => !isExpired(claim, view.nowMs)));
    const open = unionOf(unscannedRuns(one), runsOfRows([...one.rows, ...claims]));
    return without(belowOffset(open, view.first), leased);
  });
  return (view.state.outbox?.dropped ?? 0) + countOf(unionOf(...uncounted));
}
