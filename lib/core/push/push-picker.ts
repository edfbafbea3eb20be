/** Decides which messages a push runner claims, if it does not take the next in line (SPEC PU7, PU9, PU11). */

import { takesTurns } from '../fairness/group-lines.ts';
import { asOpenRow, attemptOf, countOfRows, FRESH, runsOfRows } from '../groups/delivery-row.ts';
import { isSerial } from '../groups/group.ts';
import { type GroupChange, planWhatFits, rowChanges } from '../groups/group-change.ts';
import {
  expiredClaims,
  type GroupView,
  type IdleRow,
  idleRows,
  retainedRuns,
  type Source,
  unscannedRuns,
} from '../groups/group-view.ts';
import { nextOfEachKey } from '../groups/key-order.ts';
import {
  freshSource,
  isAtDeferralLimit,
  openAndInFlight,
  type Picker,
  sourceOf,
} from '../groups/next-messages.ts';
import {
  belowOffset,
  common,
  countOf,
  endOfRuns,
  fromOffset,
  hasOffset,
  type OffsetRuns,
  runOf,
  takeLowest,
} from '../groups/offset-runs.ts';
import { expireClaims, nextStructure } from '../groups/plan-maintenance.ts';
import { OPEN_ROWS_MAX } from '../groups/plan-parking.ts';
import { offset } from '../log/ids.ts';
import { ranked } from '../queues/queue-order.ts';
import type { Choice } from './pace.ts';
import {
  callSizeOf,
  callsAllowed,
  claimMaxOf,
  claimSizeOf,
  isTried,
  type Part,
  type PushLimits,
} from './push-claims.ts';
import { refusalsOf, refusedMsOf, wasRefusedAlone } from './refusals.ts';

/** Each skip adds a run to the group's state. */
const SKIPPED_RUNS_MAX = 1_024;
/** How many messages a key-ordered group sets aside to reach newer keys. Each makes its receives slower. */
const LOOK_AHEAD_MAX = 1_000;

interface Claiming {
  readonly push: PushLimits;
  /** The size of one call at most. */
  readonly max: number;
}

export function pushPicker(claiming: Claiming): Picker {
  const { push, max } = claiming;
  const claimMax = claimMaxOf(claiming);
  const takesAnyRetry = push.choice === undefined || push.choice === 'refused';
  return {
    request: push.request,
    claimMax,
    pick(view, held, hints) {
      const calls = callsAllowed(view, held, push);
      if (calls === 0) return { kind: 'busy' };
      const next = (): Source | undefined => sourceOf(view, claimMax, hints);
      const source = takesTurns(view) ? next() : chosenOr(view, claiming, next);
      if (source === undefined) return { kind: 'empty' };
      if (source.kind === 'maintenance') return source;
      const size = claimSizeOf(view, { source, calls, max, awaitsFullBatch: push.awaitsFullBatch });
      return size === 0 ? { kind: 'filling' } : { kind: 'take', source, max: size };
    },
    callSize: (settings) => callSizeOf(settings, push.batchSize),
    pickOne(view, candidates, keyOf) {
      if (!push.choice || view.settings.mode !== 'shared') return undefined;
      const allowed = nextOfEachKey({ ...openAndInFlight(view, 1), candidates, keyOf });
      return chooseAmong(view, allowed, push);
    },
    looksAhead: (view) => looksAhead(view, claiming),
    pickRetries(due, hasFresh) {
      if (takesAnyRetry) return runsOfRows(due);
      // A probe must not depend on the messages that may have caused the refusals.
      const untried = due.filter(({ row }) => refusalsOf(row) === 0);
      return runsOfRows(
        push.choice === 'untried' || hasFresh || untried.length > 0 ? untried : due,
      );
    },
    retriesBeforeFresh: (due) =>
      runsOfRows(due.filter(({ row }) => takesAnyRetry || !isTried(row))),
    retriesOutOfTurn: (view, due) => retryToProbe(view, due, push.choice)?.runs ?? [],
    retrySize(view, candidates) {
      const source = { kind: 'rows', candidates, isChosen: true } as const;
      return claimSizeOf(view, { source, calls: 1, max, awaitsFullBatch: false });
    },
  };
}

function chosenOr(
  view: GroupView,
  claiming: Claiming,
  next: () => Source | undefined,
): ReturnType<typeof planChoice> {
  return chosenSource(view, claiming) ?? (claiming.push.choice === 'untried' ? undefined : next());
}

/** Undefined for the messages that are next in line. Key order allows skipping only those that were scanned. */
function chosenSource(view: GroupView, claim: Claiming): ReturnType<typeof planChoice> {
  const { choice } = claim.push;
  if (choice === undefined || isSerial(view.settings)) return undefined;
  const expired = expiredClaims(view);
  if (expired.length > 0) {
    const change = planWhatFits(expired, (some) => expireClaims(view, some));
    return { kind: 'maintenance', change };
  }
  if (view.settings.ordering === 'none') return planChoice(view, claim);
  if (retryToProbe(view, idleRows(view, 1), choice)) return undefined;
  if (looksAhead(view, claim) && countOfRows(view.rows) >= LOOK_AHEAD_MAX) return undefined;
  return choice === 'refused' || isAtDeferralLimit(view) ? undefined : freshSource(view);
}

/** The messages of a choice in a group without order, or a change that makes them claimable. */
export function planChoice(
  view: GroupView,
  { push, max }: Claiming,
): Source | { readonly kind: 'maintenance'; readonly change: GroupChange } | undefined {
  const { parked = [], nowMs, state } = view;
  const cold = (parked === 'stale' ? [] : parked).map((row) => ({
    row,
    runs: retainedRuns(view, row.runs),
  }));
  const due = [...idleRows(view), ...cold].filter(({ row }) => row.dueMs <= nowMs);
  const unscanned = unscannedRuns(view);
  const fresh =
    (state.reserved?.length ?? 0) < SKIPPED_RUNS_MAX ? unscanned : takeLowest(unscanned, 1);
  const parts = [...due, { runs: fresh }];
  // A refused message would be sent alone.
  const untried = max > 1 ? choose(view, parts, { ...push, choice: 'untried' }) : undefined;
  const chosen = untried ?? retryToProbe(view, due, push.choice) ?? choose(view, parts, push);
  if (chosen === undefined) return undefined;
  const { row, runs } = chosen;
  if (row?.isParked) {
    const rows = rowChanges([row], [asOpenRow(ranked(row))]);
    return { kind: 'maintenance', change: { structure: nextStructure(view), rows } };
  }
  const end = offset(endOfRuns(runs));
  if (row)
    return {
      kind: 'rows',
      candidates: fromOffset(runs, end - (isTried(row) ? 1 : max)),
      isChosen: true,
    };
  const from = Math.max(runs.at(-1)?.first ?? 0, end - Math.max(max, push.scanMax ?? 0));
  return { kind: 'fresh', from: offset(from), end };
}

/** With key order, the newest message can be chosen only among scanned ones, so a scan defers all that it finds. */
function looksAhead({ settings }: GroupView, { push, max }: Claiming): boolean {
  return (
    settings.ordering === 'key' &&
    settings.mode === 'shared' &&
    push.choice === 'newest' &&
    max === 1
  );
}

/** The message of a choice among those that their keys allow. */
function chooseAmong(view: GroupView, allowed: OffsetRuns, push: PushLimits): OffsetRuns {
  const parts = idleRows(view, 1).map(({ row, runs }) => ({ row, runs: common(runs, allowed) }));
  const chosen = retryToProbe(view, parts, push.choice) ?? choose(view, parts, push);
  const end = endOfRuns(chosen?.runs ?? []);
  return end === 0 ? [] : runOf(end - 1, end);
}

/** The failed messages that have been due longest. Never a last attempt, because the target may be at fault. */
function retryToProbe(
  { settings, nowMs }: GroupView,
  rows: readonly IdleRow[],
  choice: Choice | undefined,
): IdleRow | undefined {
  if (choice !== 'retry') return undefined;
  const retries = rows.filter(({ row, runs }) => {
    const attempt = attemptOf(row, 0);
    return runs.length > 0 && row.dueMs <= nowMs && attempt > 1 && attempt < settings.maxAttempts;
  });
  // A queue forgets the due times of the retries that it has ranked.
  return retries.sort((a, b) => a.row.dueMs - b.row.dueMs || a.row.failures - b.row.failures)[0];
}

/** Returns the part with the chosen message, up to that message. Fewer attempts come first, then earlier refusals. */
function choose(
  view: GroupView,
  all: readonly Part[],
  { choice, position }: PushLimits,
): Part | undefined {
  const criteria: readonly ((part: Part) => number)[] = [
    ({ row }) => Number(choice === 'refused' && refusalsOf(row ?? FRESH) === 0),
    ({ row }) => attemptOf(row ?? FRESH, 0),
    // The refusal of a batch says little about each of its messages.
    ({ row }) => (row && (choice === 'refused' || wasRefusedAlone(row)) ? refusedMsOf(row) : 0),
    // Unparking a row reveals the next one.
    ({ row }) => Number(row?.isParked === true && view.rows.length >= OPEN_ROWS_MAX),
  ];
  let parts = all.filter(
    ({ row, runs }) => runs.length > 0 && (choice !== 'untried' || refusalsOf(row ?? FRESH) === 0),
  );
  for (const costOf of criteria) {
    const least = parts.reduce(
      (lowest, part) => Math.min(lowest, costOf(part)),
      Number.POSITIVE_INFINITY,
    );
    parts = parts.filter((part) => costOf(part) === least);
  }
  const tied = runsOfRows(parts);
  const isRandom = choice === 'random' || choice === 'retry';
  const end = endOfRuns(
    isRandom ? takeLowest(tied, Math.floor(position * countOf(tied)) + 1) : tied,
  );
  const found = parts.find(({ runs }) => hasOffset(runs, end - 1));
  return found && { ...found, runs: belowOffset(found.runs, end) };
}
