/** When a target may next be called, and how the result of a call changes that (SPEC PU11). */
import type { CallResult, PushTarget } from './target.ts';

/** Stored as JSON beside the target, so that it outlasts a runner. */
export interface PushStatus {
  readonly lastError?: { readonly atMs: number; readonly code: string };
  readonly outage?: Outage;
  /** Stored only if calls are more than {@link UNSTORED_SPACING_MS} apart. */
  readonly lastCallMs?: number;
}

interface Outage {
  readonly sinceMs: number;
  /** Consecutive rounds of calls that found the target unavailable. */
  readonly rounds: number;
  readonly retryAtMs: number;
}

/** A runner waits out a shorter interval before it stops. */
export const UNSTORED_SPACING_MS = 1_000;

const BACKOFF_MS_MIN = 1_000;
const BACKOFF_MS_MAX = 300_000;
const RETRY_AFTER_MS_MAX = 3_600_000;
/** Limits the writes for an error that repeats. */
const ERROR_REFRESH_MS = 60_000;

export function spacingMs({ rate }: PushTarget): number {
  return rate ? rate.perMs / rate.calls : 0;
}

export interface Moment {
  readonly nowMs: number;
  /** A random number in [0, 1). */
  readonly jitter: number;
}

/** Returns the same object if there is nothing to store. */
export function statusAfter(status: PushStatus, result: CallResult, moment: Moment): PushStatus {
  const { outage: before, ...rest } = status;
  const outage = outageAfter(before, result, moment);
  const code = errorCodeOf(result);
  const { lastError } = status;
  const { nowMs } = moment;
  const isKnown =
    code === undefined || (code === lastError?.code && nowMs - lastError.atMs < ERROR_REFRESH_MS);
  if (isKnown && outage === before) return status;
  return { ...rest, ...(outage && { outage }), ...(code && { lastError: { atMs: nowMs, code } }) };
}

function outageAfter(
  before: Outage | undefined,
  result: CallResult,
  { nowMs, jitter }: Moment,
): Outage | undefined {
  // Calls that end during a backoff began before it, so they belong to the round that caused it.
  const isWaiting = before !== undefined && nowMs < before.retryAtMs;
  if (result.kind !== 'unavailable') return isWaiting ? before : undefined;
  const askedMs = nowMs + Math.min(result.retryAfterMs ?? 0, RETRY_AFTER_MS_MAX);
  if (isWaiting) return askedMs > before.retryAtMs ? { ...before, retryAtMs: askedMs } : before;
  const rounds = (before?.rounds ?? 0) + 1;
  const backoffMs = Math.min(BACKOFF_MS_MIN * 2 ** (rounds - 1), BACKOFF_MS_MAX);
  const retryAtMs = Math.max(Math.round(nowMs + backoffMs * (1 - jitter / 4)), askedMs);
  return { sinceMs: before?.sinceMs ?? nowMs, rounds, retryAtMs };
}

export function errorCodeOf(result: CallResult): string | undefined {
  switch (result.kind) {
    case 'done':
      return result.failures.length > 0 ? 'item_failed' : undefined;
    case 'gone':
      return 'http_410';
    case 'too_large':
      return 'payload_too_large';
    default:
      return result.code;
  }
}
