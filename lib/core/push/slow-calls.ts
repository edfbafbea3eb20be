/**
 * Tells from the claims in flight whether slow calls hold up other keys (SPEC PU34, PU35). It is only for reports.
 * A claim does not say which of its messages is slow, so the keys that it finds are candidates.
 */

import { keyAllowancesOf } from '../fairness/key-rate.ts';
import { NO_KEY } from '../fairness/lines.ts';
import {
  isWaiting,
  type Standing,
  type Standings,
  standingsOf,
  TOP_KEYS,
  unreadFresh,
} from '../fairness/standings.ts';
import { type Claim, isExpired } from '../groups/group-state.ts';
import type { GroupView } from '../groups/group-view.ts';
import {
  common,
  countOf,
  endOfRuns,
  fromOffset,
  type OffsetRuns,
  unionOfAll,
} from '../groups/offset-runs.ts';
import { batchSizeOf } from './call-growth.ts';
import { leaseMsOf, type PushTarget } from './target.ts';

/** The age from which a call counts as slow. It is well above the time that a claim with a quick handler stays open. */
const SLOW_CALL_MS = 2_000;

/**
 * The share of the messages in flight that a few keys must have to be the cause. Below it, the handler is slow for
 * everyone.
 */
const FEW_KEYS_SHARE = 0.75;

/** The most unread messages whose keys a description reads. */
const NEWEST_MESSAGES = 64;

export interface SlowKey {
  readonly hash: number;
  /** The key's messages in slow calls. There is at least one. */
  readonly runs: OffsetRuns;
}

interface Calls {
  readonly target: PushTarget;
  readonly slow: readonly Claim[];
  readonly slowRuns: OffsetRuns;
  /** Whether the target has no free call, and most of its calls are slow. */
  readonly areTaken: boolean;
}

interface Suspects {
  readonly calls: Calls;
  readonly standings: Standings;
  /** The keys that may cause the slow calls. There is at least one. */
  readonly candidates: readonly SlowKey[];
}

/** The keys whose slow calls hold up another key. The view needs no rows. `unread` has the keys of {@link newestUnread}. */
export function slowKeysOf(
  view: GroupView,
  target: PushTarget,
  unread: readonly number[] = [],
): readonly SlowKey[] {
  const suspects = suspectsOf(view, target);
  if (suspects === undefined) return [];

  const { calls, standings, candidates } = suspects;
  const hasOtherCandidate = (key: number): boolean => candidates.some(({ hash }) => hash !== key);
  const { maxInFlightPerKey = Number.POSITIVE_INFINITY } = view.settings;
  const isHeldUp = (key: Standing): boolean => {
    const isAtLimit = key.line.hash !== NO_KEY && key.inFlight >= maxInFlightPerKey;
    const isBlocked = isAtLimit
      ? countOf(common(key.leased, calls.slowRuns)) > key.inFlight / 2
      : calls.areTaken;
    const hasNew = isWaiting(key) || unread.includes(key.line.hash);
    return isBlocked && hasNew && key.readyMs === undefined && !isSlowItself(key, calls);
  };
  const isHeldUpWithoutLine = (hash: number): boolean =>
    calls.areTaken &&
    standings.all.every(({ line }) => line.hash !== hash) &&
    keyAllowancesOf(view, []).of(hash).readyMs === undefined;
  const holdsUp =
    standings.all.some((key) => hasOtherCandidate(key.line.hash) && isHeldUp(key)) ||
    unread.some(isHeldUpWithoutLine);
  return holdsUp ? candidates : [];
}

/**
 * The newest messages in no line, if their keys could change {@link slowKeysOf}. While no call is free, nothing reads
 * new messages into lines.
 */
export function newestUnread(view: GroupView, target: PushTarget): OffsetRuns {
  const suspects = suspectsOf(view, target);
  if (!suspects?.calls.areTaken) return [];
  const unread = unreadFresh(suspects.standings);
  return fromOffset(unread, endOfRuns(unread) - NEWEST_MESSAGES);
}

function suspectsOf(view: GroupView, target: PushTarget): Suspects | undefined {
  if (view.settings.fairness !== 'key' || target.paused) return undefined;
  const calls = callsOf(view, target);
  if (calls.slow.length === 0) return undefined;

  const standings = standingsOf(view);
  const candidates = fewBusiest(standings.all)
    .map(({ line, leased }) => ({ hash: line.hash, runs: common(leased, calls.slowRuns) }))
    .filter(({ runs }) => runs.length > 0);
  return candidates.length === 0 ? undefined : { calls, standings, candidates };
}

function callsOf({ state, nowMs }: GroupView, target: PushTarget): Calls {
  const open = [...state.claims.values()].filter((claim) => !isExpired(claim, nowMs));
  // A runner never extends a lease, so the deadline tells when the claim began.
  const slow = open.filter(
    ({ deadlineMs }) => nowMs - (deadlineMs - leaseMsOf(target)) >= SLOW_CALL_MS,
  );
  const callCount = (claims: readonly Claim[]): number =>
    claims.reduce((sum, { runs }) => sum + Math.ceil(countOf(runs) / batchSizeOf(target)), 0);
  return {
    target,
    slow,
    slowRuns: unionOfAll(slow.map(({ runs }) => runs)),
    areTaken: callCount(open) >= target.concurrency && callCount(slow) > target.concurrency / 2,
  };
}

/** The few keys that have most of the messages in flight, if there are such keys. One message is only a key's turn. */
function fewBusiest(keys: readonly Standing[]): readonly Standing[] {
  const inFlightOf = (some: readonly Standing[]): number =>
    some.reduce((sum, { inFlight }) => sum + inFlight, 0);
  const busiest = keys
    .filter(({ inFlight }) => inFlight > 1)
    .sort((a, b) => b.inFlight - a.inFlight)
    .slice(0, TOP_KEYS);
  return inFlightOf(busiest) > FEW_KEYS_SHARE * inFlightOf(keys) ? busiest : [];
}

/** Whether the key has a slow call that it shares with no other. */
function isSlowItself({ leased }: Standing, { slow, target }: Calls): boolean {
  return slow.some(({ runs }) => {
    const own = countOf(common(runs, leased));
    return own > 0 && (target.batchSize === 1 || own === countOf(runs));
  });
}
