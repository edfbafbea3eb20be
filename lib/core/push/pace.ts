/**
 * The state machine that tells an outage from a bad message, and decides when and how a target is called (SPEC PU11).
 *
 *   healthy  -- three refusals in a row, Retry-After, or no connection -->  in doubt: probes, ever further apart
 *   healthy  -- twenty other failures in a row ------------------------->  failing: a probe a second
 *   either   -- any success -------------------------------------------->  healthy
 */

import { isAhead } from '../clock-skew.ts';
import type { HandlerError } from '../groups/failure-reason.ts';
import type { PushTarget } from './target.ts';

/** Stored as JSON beside the target, so that it outlasts a runner. */
export interface PushStatus {
  readonly lastError?: LastError | undefined;
  /** Set while the target is in doubt. */
  readonly outage?: Outage | undefined;
  readonly streak?: Streak | undefined;
  /** The calls since the last success, for reports. Unlike the streak, it outlasts the death of their messages. */
  readonly failing?: { readonly sinceMs: number; readonly calls: number } | undefined;
  /** No call begins before this time, whatever the open ones return. */
  readonly heldUntilMs?: number | undefined;
  /** The time between calls that refusals have imposed. */
  readonly gapMs?: number | undefined;
  /** When the target last took messages that it had refused, which shows a rate limit. */
  readonly limitedMs?: number | undefined;
  /** When a message was last refused. */
  readonly refusedMs?: number | undefined;
  /** When a successful call began. Only the first after each refusal is recorded. */
  readonly successMs?: number | undefined;
  /** When the last outage ended. */
  readonly recoveredMs?: number | undefined;
  /** While only the newest messages succeed: how many calls go to them before the oldest are tried again. */
  readonly detour?: { readonly calls: number; readonly left: number } | undefined;
  readonly refused?: readonly RefusedMessage[] | undefined;
  /** Stored only if calls are more than {@link UNSTORED_SPACING_MS} apart. */
  readonly lastCallMs?: number | undefined;
  /** A 410 caused the current pause, which therefore ends with its destination (SPEC PU1). */
  readonly isGone?: boolean | undefined;
}

interface LastError {
  readonly atMs: number;
  readonly code: string;
  readonly error?: HandlerError | undefined;
}

interface Outage {
  readonly sinceMs: number;
  /** One more than the probes that have failed. */
  readonly rounds: number;
  readonly retryAtMs: number;
  /** An earlier time from which a message that was never refused may be tried. */
  readonly untriedAtMs?: number;
}

/** The calls since the last success. */
interface Streak {
  readonly sinceMs: number;
  /** Calls that failed because of their messages, as far as is known. */
  readonly failures: number;
  /** Consecutive calls that were refused, and the number of different messages in them. */
  readonly refusals: number;
  readonly messages: number;
  /** When a 502 or 504 last counted as an attempt. */
  readonly countedMs?: number;
}

/** A message that waits alone, or that died without being sent. */
export interface RefusedMessage {
  readonly offset: number;
  readonly code: string;
  readonly retryAtMs?: number;
}

/**
 * `newest` and `random` pick among the least tried messages. `refused` prefers the one whose refusal is longest ago,
 * and `untried` takes none that was refused. `retry` prefers a failed message, and is otherwise like `random`.
 */
export type Choice = 'newest' | 'random' | 'refused' | 'untried' | 'retry';

/** The evidence that one call gives about the health of its target. */
export type Evidence =
  /** `showsLimit`: the same messages got 429 or 503 before. */
  | { readonly kind: 'up'; readonly showsLimit?: boolean }
  /** No message can have caused it. */
  | { readonly kind: 'down' }
  /** `messages` were refused for the first time. `isOverload`: with 429 or 503. */
  | { readonly kind: 'refusal'; readonly messages: number; readonly isOverload: boolean }
  /** `overloads` is set for a 429 or 503: how many refusals the messages remember. */
  | { readonly kind: 'failure'; readonly overloads?: number };

export interface Moment {
  /** When the call began. */
  readonly startMs: number;
  readonly nowMs: number;
  /** A random number in [0, 1). */
  readonly jitter: number;
  /** How the call's messages were chosen, unless they were next in line. */
  readonly choice?: Choice | undefined;
}

/** A runner waits out a shorter interval before it stops. */
export const UNSTORED_SPACING_MS = 1_000;

/** The interval of the schedule, which is left to end backoffs of at least this length (SPEC PU20). */
export const LONG_WAIT_MS = 60_000;

const REFUSALS_IN_DOUBT = 3;
const REPORTED_CALLS_MIN = 3;
const FAILURES_MAX = 20;
const FAILING_GAP_MS = 1_000;
/** Without a share of the probes, retries would wait for as long as new messages arrive and fail. */
const PROBES_PER_RETRY = 8;
/** A rate limit often ends within a second. */
export const REFUSED_WAIT_MS = 250;
const DOWN_WAIT_MS = 1_000;
const HOUR_MS = 3_600_000;
/** Every other probe has the newest message, so that one is tried within a minute. */
const FIRST_HOUR_WAIT_MS_MAX = 20_000;
const WAIT_MS_MAX = 300_000;
/** The factors balance when one call in eleven is refused. A success also adds to the rate, so a larger share cannot stop it. */
const GAP = { minMs: 4, maxMs: 1_000, refusal: 1.3, success: 0.975, callsPerMs: 0.000_3 };
/** While probes find new messages to try, they stay close together at first, because good ones may be among the bad. */
const SEARCH = { lastsMs: 600_000, waitMs: 5_000 };
const LIMITED_MS = 10_000;
const DETOUR_CALLS_MAX = 1_024;
/** Limits the writes for a code that repeats, with the same text and with another. */
const SAME_ERROR_MS = 60_000;
const OTHER_ERROR_MS = 5_000;
const UNCOUNTED_MS = 15 * 60_000;
const COUNTED_EVERY_MS = 60_000;

export function spacingMs({ rate }: PushTarget): number {
  return rate ? rate.perMs / rate.calls : 0;
}

/** Whether the target gets only probes, one at a time. */
export function isProbing({ outage, streak }: PushStatus): boolean {
  return outage !== undefined || (streak?.failures ?? 0) >= FAILURES_MAX;
}

/** Set once enough calls in a row have failed to tell the operator. */
export function failingOf({ failing, outage }: PushStatus): PushStatus['failing'] {
  return failing && (outage || failing.calls >= REPORTED_CALLS_MIN) ? failing : undefined;
}

export function nextCallMs({ outage, heldUntilMs = 0 }: PushStatus): number {
  return Math.max(outage?.untriedAtMs ?? outage?.retryAtMs ?? 0, heldUntilMs);
}

/** Undefined for the messages that are next in line. */
export function choiceOf(
  { outage, streak, detour }: PushStatus,
  nowMs: number,
): Choice | undefined {
  if (outage) {
    if (!streak?.refusals) return undefined;
    if (nowMs < outage.retryAtMs) return 'untried';
    return (['refused', 'newest', 'random', 'newest'] as const)[outage.rounds % 4];
  }
  if (streak && streak.failures >= FAILURES_MAX) {
    const probe = streak.failures - FAILURES_MAX + 1;
    if (probe % PROBES_PER_RETRY === 0) return 'retry';
    return probe % 2 ? 'newest' : 'random';
  }
  return detour?.left ? 'newest' : undefined;
}

/** Whether a 502 or 504 counts as an attempt although no call succeeds. Otherwise a lone message would never die. */
export function countsWithoutSuccess({ streak }: PushStatus, nowMs: number): boolean {
  if (streak === undefined || nowMs - streak.sinceMs < UNCOUNTED_MS) return false;
  return nowMs - (streak.countedMs ?? 0) >= COUNTED_EVERY_MS;
}

/** Returns the same object for a success of a healthy target. */
export function statusAfter(before: PushStatus, evidence: Evidence, moment: Moment): PushStatus {
  if (evidence.kind === 'up')
    return afterSuccess(
      evidence.showsLimit ? { ...before, limitedMs: moment.nowMs } : before,
      moment,
    );
  const { sinceMs = moment.nowMs, calls = 0 } = before.failing ?? {};
  const status = { ...before, failing: { sinceMs, calls: calls + 1 } };
  const { streak = { sinceMs: moment.nowMs, failures: 0, refusals: 0, messages: 0 } } = status;
  if (evidence.kind === 'failure') return afterFailure({ ...status, streak }, evidence, moment);
  if (evidence.kind === 'refusal') return afterRefusal({ ...status, streak }, evidence, moment);
  const outage = nextRound(status, moment, { firstMs: DOWN_WAIT_MS });
  return { ...status, outage, streak: { ...streak, refusals: 0 } };
}

function afterSuccess(status: PushStatus, moment: Moment): PushStatus {
  const { outage, streak, gapMs, detour, refusedMs = -1, successMs = 0, heldUntilMs = 0 } = status;
  if (!(outage || streak || status.failing || gapMs || detour) && successMs > refusedMs)
    return status;
  const isHeld = outage !== undefined && moment.nowMs < heldUntilMs;
  return {
    ...status,
    ...(!isHeld && { outage: undefined, streak: undefined, heldUntilMs: undefined }),
    gapMs: narrowed(gapMs, GAP.success / (1 + (gapMs ?? 0) * GAP.callsPerMs)),
    ...(outage && { recoveredMs: moment.nowMs }),
    failing: undefined,
    successMs: Math.max(successMs, moment.startMs),
    detour: moment.choice && detourAfter(status),
  };
}

/** Doubles with each probe that succeeds, so a long run of bad messages is passed in a few rounds. */
function detourAfter(status: PushStatus): PushStatus['detour'] {
  const { detour } = status;
  if (!isProbing(status)) return detour && { ...detour, left: Math.max(detour.left - 1, 0) };
  const calls = detour ? Math.min(Math.max(2 * detour.calls, 4), DETOUR_CALLS_MAX) : 0;
  return { calls, left: calls };
}

type Unsuccessful = PushStatus & { readonly streak: Streak };

function afterFailure(
  status: Unsuccessful,
  { overloads = 0 }: Extract<Evidence, { kind: 'failure' }>,
  { startMs, nowMs }: Moment,
): PushStatus {
  const { outage, streak, heldUntilMs = 0 } = status;
  const failures = streak.failures + 1;
  return {
    ...status,
    streak: { ...streak, failures },
    // The handler has run, unless this call began before the doubt.
    ...(outage && startMs >= nextCallMs(status) && { outage: undefined }),
    gapMs: gapAfterRepeat(status, overloads, nowMs),
    ...(failures >= FAILURES_MAX && { heldUntilMs: Math.max(heldUntilMs, nowMs + FAILING_GAP_MS) }),
  };
}

/** A repeated refusal takes back the slowdown of the first one, unless the target is known to limit its rate. */
function gapAfterRepeat(
  { gapMs, limitedMs = 0 }: PushStatus,
  overloads: number,
  nowMs: number,
): number | undefined {
  if (overloads === 0 || overloads > 2) return gapMs;
  if (nowMs - limitedMs < LIMITED_MS) return widened(gapMs);
  return overloads === 1 ? narrowed(gapMs, 1 / GAP.refusal) : gapMs;
}

function afterRefusal(
  status: Unsuccessful,
  evidence: Extract<Evidence, { kind: 'refusal' }>,
  moment: Moment,
): PushStatus {
  const { outage, streak, gapMs } = status;
  const refusals = streak.refusals + 1;
  const messages = streak.messages + evidence.messages;
  // The refusal of a few messages says little about a new one.
  const untriedMs = REFUSED_WAIT_MS * 2 ** messages;
  const isSearching = 2 * messages > refusals && moment.nowMs - streak.sinceMs < SEARCH.lastsMs;
  const waits = {
    firstMs: REFUSED_WAIT_MS,
    untriedMs,
    ...(isSearching && { capMs: SEARCH.waitMs }),
  };
  const slows = evidence.isOverload && evidence.messages > 0 && outage === undefined;
  return {
    ...status,
    streak: { ...streak, refusals, messages },
    ...((isProbing(status) || refusals >= REFUSALS_IN_DOUBT) && {
      outage: nextRound(status, moment, waits),
    }),
    ...(slows && { gapMs: widened(gapMs) }),
  };
}

interface Waits {
  readonly firstMs: number;
  readonly untriedMs?: number;
  readonly capMs?: number;
}

function nextRound(
  status: PushStatus,
  { startMs, nowMs, jitter }: Moment,
  { firstMs, untriedMs = WAIT_MS_MAX, capMs = WAIT_MS_MAX }: Waits,
): Outage {
  // A call that began earlier belongs to the round that caused the wait.
  if (status.outage && startMs < nextCallMs(status)) return status.outage;
  const { sinceMs = nowMs, rounds = 0 } = status.outage ?? {};
  const maxMs = nowMs - sinceMs < HOUR_MS ? FIRST_HOUR_WAIT_MS_MAX : WAIT_MS_MAX;
  const waitMs = Math.round(Math.min(firstMs * 2 ** rounds, maxMs, capMs) * (1 - jitter / 4));
  const early = untriedMs < waitMs && { untriedAtMs: nowMs + untriedMs };
  return { sinceMs, rounds: rounds + 1, retryAtMs: nowMs + waitMs, ...early };
}

function widened(gapMs = 0): number {
  return Math.min(Math.max(gapMs * GAP.refusal, GAP.minMs), GAP.maxMs);
}

function narrowed(gapMs: number | undefined, factor: number): number | undefined {
  return gapMs && gapMs * factor >= GAP.minMs ? gapMs * factor : undefined;
}

export function retryAfterOf(askedMs = 0): number {
  return Math.min(askedMs, HOUR_MS);
}

/** Applies a `Retry-After`. */
export function heldUntil(status: PushStatus, untilMs: number, nowMs: number): PushStatus {
  const { outage = { sinceMs: nowMs, rounds: 1 }, heldUntilMs = 0 } = status;
  return {
    ...status,
    outage: { ...outage, retryAtMs: Math.max(status.outage?.retryAtMs ?? 0, untilMs) },
    heldUntilMs: Math.max(heldUntilMs, untilMs),
  };
}

export function withError(status: PushStatus, latest: LastError): PushStatus {
  const { lastError: known } = status;
  const textOf = ({ error }: LastError) => [error?.type, error?.message, error?.response].join();
  const keptMs = known && textOf(known) === textOf(latest) ? SAME_ERROR_MS : OTHER_ERROR_MS;
  const isKnown = latest.code === known?.code && latest.atMs - known.atMs < keptMs;
  return isKnown ? status : { ...status, lastError: latest };
}

/** Moves the waits of a status from before a step back of the clock. Otherwise returns the same object (SPEC CL3). */
export function statusAsOf(status: PushStatus, nowMs: number): PushStatus {
  const { lastError, outage, streak, failing, heldUntilMs, refused, gapMs } = status;
  const events = [
    lastError?.atMs,
    outage?.sinceMs,
    status.lastCallMs,
    status.refusedMs,
    status.successMs,
    status.recoveredMs,
    status.limitedMs,
  ];
  const latestMs = Math.max(...events.map((ms) => ms ?? 0));
  if (!isAhead(latestMs, nowMs)) return status;
  const moved = (ms: number) => (ms > nowMs ? nowMs + Math.max(ms - latestMs, 0) : ms);
  return {
    gapMs,
    lastError: lastError && { ...lastError, atMs: moved(lastError.atMs) },
    outage: outage && {
      rounds: outage.rounds,
      sinceMs: moved(outage.sinceMs),
      retryAtMs: moved(outage.retryAtMs),
    },
    streak: streak && { ...streak, sinceMs: moved(streak.sinceMs), countedMs: 0 },
    failing: failing && { ...failing, sinceMs: moved(failing.sinceMs) },
    heldUntilMs: heldUntilMs && moved(heldUntilMs),
    refused: refused?.map((one) =>
      one.retryAtMs === undefined ? one : { ...one, retryAtMs: moved(one.retryAtMs) },
    ),
  };
}

/** Ends every wait of the target. */
export function withoutWaits({
  lastError,
  lastCallMs,
  refusedMs,
  successMs,
  recoveredMs,
  refused,
  isGone,
}: PushStatus): PushStatus {
  return { lastError, lastCallMs, refusedMs, successMs, recoveredMs, refused, isGone };
}

/** For a target whose messages are all finished. Returns the same object if nothing changes. */
export function statusWhenFinished(status: PushStatus): PushStatus {
  const { outage, streak, failing, refused = [], gapMs, heldUntilMs } = status;
  const dead = refused.filter(({ retryAtMs }) => retryAtMs === undefined);
  if (!outage && !streak && dead.length === refused.length) return status;
  return { ...withoutWaits(status), failing, gapMs, heldUntilMs, refused: dead };
}
