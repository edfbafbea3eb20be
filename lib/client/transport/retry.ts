/** Retries with capped exponential back-off and jitter, honouring Retry-After. */

import { linkAbort } from '../../wire/linked-abort.ts';
import { ClientError } from '../shared/client-error.ts';
import { type Timer, wait } from '../shared/timer.ts';

export interface RetryPolicy {
  /** Total attempts; 1 disables retries. */
  readonly attempts: number;
  /** The delay before the first retry. It doubles each time. */
  readonly firstMs: number;
  readonly maxMs: number;
}

/** About 30 s in total, enough for a server restart. */
export const RETRY_DEFAULTS: RetryPolicy = { attempts: 10, firstMs: 100, maxMs: 10_000 };

/** Caps Retry-After so that the caller is not blocked for long without an error. */
const RETRY_AFTER_MS_MAX = 60_000;

export interface RetryEvent {
  readonly error: ClientError;
  /** Consecutive failed attempts. */
  readonly failures: number;
  readonly delayMs: number;
}

export interface Retrying {
  readonly policy: RetryPolicy;
  readonly timer: Timer;
  /** In [0, 1). */
  readonly random: () => number;
  /** Called before each retry delay. */
  readonly onRetry?: (event: RetryEvent) => void;
}

/** For long-running loops: retries indefinitely until the signal aborts, then applies the normal limit. */
export function lasting(retrying: Retrying, signal: AbortSignal): Retrying {
  const { policy } = retrying;
  return {
    ...retrying,
    policy: {
      ...policy,
      get attempts() {
        return signal.aborted ? policy.attempts : Number.POSITIVE_INFINITY;
      },
    },
  };
}

export async function pauseBeforeRetry(
  { policy, timer, random, onRetry }: Retrying,
  { error, failures }: { readonly error: ClientError; readonly failures: number },
  signal: AbortSignal,
): Promise<void> {
  const retryAfterMs = Math.min(error.retryAfterMs ?? 0, RETRY_AFTER_MS_MAX);
  // Its Retry-After names the next lease expiry, but any acknowledgement frees a claim sooner.
  const delayMs =
    error.code === 'too_many_claims'
      ? backoffMs(Math.min(failures, 4), policy, random)
      : Math.max(backoffMs(failures, policy, random), retryAfterMs);
  onRetry?.({ error, failures, delayMs });
  await wait(timer, delayMs, signal);
}

/** Ends the pause of each call that is waiting after one failed request. */
type SharedPause = (() => void)[];
const sharedPauses = new WeakMap<ClientError, SharedPause>();

/** Call with the errors that one request caused for several calls. */
export function sharePause(errors: readonly unknown[]): void {
  const pause: SharedPause = [];
  for (const error of errors) if (error instanceof ClientError) sharedPauses.set(error, pause);
}

/** Calls that shared a request resume in one turn and in their order, when the shortest of their pauses ends. */
export async function pauseTogether(
  retrying: Retrying,
  failure: Omit<RetryEvent, 'delayMs'>,
  signal: AbortSignal,
): Promise<void> {
  const waiting = sharedPauses.get(failure.error) ?? [];
  const abort = linkAbort(signal);
  const resumeAll = (): void => {
    for (const resume of waiting) resume();
  };
  try {
    await new Promise<void>((resolve, reject) => {
      waiting.push(resolve);
      pauseBeforeRetry(retrying, failure, abort.signal).then(resumeAll, reject);
    });
  } finally {
    abort.end();
  }
}

/** 50% to 100% of the exponential step, which spreads out clients that failed together. */
export function backoffMs(failures: number, policy: RetryPolicy, random: () => number): number {
  const step = Math.min(policy.firstMs * 2 ** (failures - 1), policy.maxMs);
  return (step * (1 + random())) / 2;
}

/** Runs idempotent work until it succeeds, fails permanently or runs out of attempts. */
export async function retried<Result>(
  retrying: Retrying,
  signal: AbortSignal,
  work: () => Promise<Result>,
): Promise<Result> {
  for (let failures = 1; ; failures++) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof ClientError) || !mayPass(error, retrying.policy)) throw error;
      if (failures >= retrying.policy.attempts) throw error;
      await pauseBeforeRetry(retrying, { error, failures }, signal);
    }
  }
}

/** A loop also waits for an operator to bring back missing or damaged data, or to accept its loss. */
function mayPass({ retryable, code }: ClientError, { attempts }: RetryPolicy): boolean {
  return retryable || (code === 'corrupt_data' && attempts === Number.POSITIVE_INFINITY);
}

/** For the last request of a loop, which must not delay shutdown for long. */
export function brief(retrying: Retrying): Retrying {
  const { policy } = retrying;
  return { ...retrying, policy: { ...policy, attempts: Math.min(policy.attempts, 3) } };
}
