/**
 * Under fair delivery, one key's errors put only that key on probes (SPEC PU30-PU33).
 *
 * 1. An error of a call with one key adds to that key's streak, which leads to probes as the target's does.
 * 2. Any success ends that streak too, or a key's bad messages would keep its good ones waiting until they expire.
 * 3. A key's count of errors ends only with a success of its own. Once it has ten, the key is *set apart*: it shares no
 *    call, its new messages go first, and its errors no longer count against the target.
 * 4. The keys that are set apart share one streak. If the target is down after all, they get no more calls than one key.
 */

import type { DeliveryHistory } from '../groups/delivery-row.ts';
import { isProbing, type KeyStreak, type LastError, type PushStatus } from './push-status.ts';
import {
  type FailedCall,
  freshFirstAfter,
  IN_A_ROW,
  isProbedForErrors,
  type Mode,
  type Moment,
  modeOf,
  streakAfterFailure,
  streakFrom,
} from './streak.ts';

export interface KeyedCall extends Moment {
  /** `hash` is that of the key, under fair delivery. */
  readonly sent: readonly { readonly offset: number; readonly hash?: number | undefined }[];
  /** The history of the first message. Without key order, the others share its refusals. */
  readonly past?: DeliveryHistory | undefined;
  /** Why the call failed. */
  readonly lastError?: LastError | undefined;
}

export interface ReportedKey extends KeyStreak {
  readonly lastError: LastError;
}

/** It takes two keys to put the target on probes. */
const SET_APART_ERRORS = IN_A_ROW.failures / 2;
const KEY_STREAKS_MAX = 32;
/** The status is written several times a second, and an error can have a kilobyte. */
export const REPORTED_KEYS_MAX = 5;

export function isSetApart({ errors }: KeyStreak): boolean {
  return errors >= SET_APART_ERRORS;
}

/**
 * Good messages may be behind the bad ones, whose retries would otherwise take all turns of the key. But the retries of
 * other keys wait behind a due one in the shared line, so with such a retry the key follows the target's shorter rule.
 */
export function keyModeOf(key: KeyStreak, nowMs: number, hasSharedRetry = false): Mode {
  const isFreshFirst = isSetApart(key) && !isProbing(key) && !hasSharedRetry;
  return isFreshFirst ? { kind: 'fresh-first' } : modeOf(key, nowMs);
}

/** A probe of the target always counts, because its failure sets the next wait. */
export function countsAgainstTarget(status: PushStatus, call: KeyedCall): boolean {
  const [key, other] = keysOf(status, call);
  return isProbing(status) || key === undefined || other !== undefined || !isSetApart(key);
}

/** The keys that failed last come last. */
export function keyStreaksAfterError(
  status: PushStatus,
  failure: FailedCall,
  call: KeyedCall,
): PushStatus['keyStreaks'] {
  const keys = keysOf(status, call);
  if (keys.length === 0) return status.keyStreaks;
  // Any key of a shared call may be the cause, so the error counts against none. They are only noted.
  const failed = keys.map((key) =>
    keys.length === 1
      ? withOwnError(key, failure, call)
      : { ...key, streak: key.streak ?? streakFrom(call.nowMs) },
  );
  const others = (status.keyStreaks ?? []).filter((key) => !hasKey(call, key));
  return withLatestErrors(withSharedStreak([...others, ...failed].slice(-KEY_STREAKS_MAX)));
}

/** Returns the same object if no key is affected. */
export function withKeyStreaksEnded(status: PushStatus, call: KeyedCall): PushStatus {
  const { keyStreaks: before = [] } = status;
  if (!before.some((key) => key.streak || hasKey(call, key))) return status;
  const after = before.map((key) =>
    hasKey(call, key) ? afterOwnSuccess(key, call) : afterOtherSuccess(key, status, call),
  );
  const kept = after.filter((key) => key.errors > 0 || modeOf(key, call.nowMs).kind !== 'healthy');
  return { ...status, keyStreaks: kept.length > 0 ? kept : undefined };
}

/** None while the target itself is probed, which explains their errors. */
export function reportedKeysOf(status: PushStatus): readonly ReportedKey[] {
  return isProbing(status) ? [] : (status.keyStreaks ?? []).filter(isReported);
}

/** Whether a key's probe has set a wait since `before`. A retry can only end a wait that is stored. */
export function hasNewKeyProbes({ keyStreaks = [] }: PushStatus, before: PushStatus): boolean {
  const known = new Set(before.keyStreaks?.map(({ streak }) => streak?.probes));
  return keyStreaks.some(({ streak }) => streak?.probes && !known.has(streak.probes));
}

export function hasKey({ sent }: KeyedCall, key: { readonly hash: number }): boolean {
  return sent.some(({ hash }) => hash === key.hash);
}

/** The stored entry of each key in the call, or a new one. */
function keysOf({ keyStreaks = [] }: PushStatus, { sent, nowMs }: KeyedCall): readonly KeyStreak[] {
  const offsets = new Map(
    sent.flatMap(({ hash, offset }) => (hash === undefined ? [] : [[hash, offset] as const])),
  );
  return Array.from(offsets, ([hash, offset]) => {
    const known = keyStreaks.find((key) => key.hash === hash);
    return { hash, errors: 0, sinceMs: nowMs, ...known, offset };
  });
}

function withOwnError(key: KeyStreak, failure: FailedCall, call: KeyedCall): KeyStreak {
  const errors = key.errors + 1;
  const streak = streakAfterFailure(key, failure, call);
  return {
    ...key,
    streak,
    errors,
    sinceMs: key.errors === 0 ? call.nowMs : key.sinceMs,
    lastError: errors >= IN_A_ROW.failures || streak.probes ? call.lastError : undefined,
  };
}

/** Gives the keys that are set apart the longest of their streaks. Among equals, that of the key that failed last. */
function withSharedStreak(keys: readonly KeyStreak[]): readonly KeyStreak[] {
  const streaks = keys.filter(isSetApart).flatMap(({ streak }) => streak ?? []);
  const longest = streaks.toSorted((a, b) => a.failures - b.failures).at(-1);
  return keys.map((key) => (isSetApart(key) ? { ...key, streak: longest } : key));
}

function afterOwnSuccess(key: KeyStreak, call: KeyedCall): KeyStreak {
  const cleared = { ...key, streak: undefined, errors: 0, lastError: undefined };
  return isSetApart(key) ? { ...cleared, ...freshFirstAfter(call) } : cleared;
}

/** A success that ends the target's probes shows that the other keys which failed have caused them. */
function afterOtherSuccess(key: KeyStreak, target: PushStatus, call: KeyedCall): KeyStreak {
  const isCause = isProbedForErrors(target) && key.streak !== undefined;
  const errors = isCause ? Math.max(key.errors, SET_APART_ERRORS) : key.errors;
  return { ...key, streak: undefined, errors, ...(isProbing(key) && freshFirstAfter(call)) };
}

function withLatestErrors(keys: readonly KeyStreak[]): readonly KeyStreak[] {
  const earlier = new Set<KeyStreak>(keys.filter(isReported).slice(0, -REPORTED_KEYS_MAX));
  return keys.map((key) => (earlier.has(key) ? { ...key, lastError: undefined } : key));
}

function isReported(key: KeyStreak): key is ReportedKey {
  return key.lastError !== undefined;
}
