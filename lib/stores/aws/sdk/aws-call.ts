/**
 * Timeouts and retries for AWS requests. A request is retried if it certainly had no effect or is
 * safe to repeat. The SDK's retries are disabled because they cannot make that distinction. The
 * final StoreError covers all attempts: throttling after a lost response still reports possible
 * side effects.
 */
import type { Clock } from '../../../ports/clock.ts';
import type { Random } from '../../../ports/random.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import { jittered } from '../shared/jitter.ts';
import { AttemptTimeout, errorOf, type Failure, failureOf } from './aws-error.ts';
import type { AwsMetrics, AwsService, OperationMetrics } from './aws-metrics.ts';

export interface AwsRequest<Result> {
  /** `none` includes invisible effects, such as an object that nothing references yet. */
  readonly effect: 'none' | 'repeatable' | 'once';
  readonly failsIfThrottled?: boolean | undefined;
  /** Ends the open attempt and all retries. Only for a request whose effect is `none`. */
  readonly signal?: AbortSignal | undefined;
  send(signal: AbortSignal): Promise<Result>;
  /** Converts an expected service error, such as a failed condition, to a result. */
  recover?(error: unknown): { readonly response: Result } | undefined;
  /** Whether an earlier attempt without a response could still apply after this result. That attempt's error is thrown. */
  isInconclusive?(result: Result): boolean;
}

export type AwsOperation = <Result>(request: AwsRequest<Result>) => Promise<Result>;

export interface AwsCalls {
  /** Call once per operation. The name appears in metrics and errors. */
  operation(service: AwsService, name: string): AwsOperation;
  /** Backs off before resending the unprocessed part of a batch. `round` starts at 1. */
  pause(round: number): Promise<void>;
  /** The elapsed time at which DynamoDB last throttled a request, or a read. */
  throttledMs(only?: 'read'): number;
  /** DynamoDB throttles part of a batch read without an error. */
  recordThrottledRead(): void;
  /** Fails all requests that are waiting to retry. */
  close(): void;
}

export interface AwsCallOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: AwsMetrics;
  readonly retries?: RetryLimits | undefined;
}

export interface RetryLimits {
  /** No retry starts this long after the first attempt. */
  readonly windowMs: number;
  /** Throttling and conflicts end when the load drops, so time limits their retries. */
  readonly contentionMsMax: number;
  /** For all other failures. */
  readonly failuresMax: number;
}

/**
 * DynamoDB completes even a 100-item transaction or a 16 MB batch within a second. For S3, 15 s
 * allows an 8 MiB object at under 5 Mbit/s.
 */
const TIMEOUT_MS = { dynamodb: 5_000, s3: 15_000 };
/** Publishers have given up by then. Four S3 timeouts would otherwise take a minute. */
const REQUEST_RETRIES: RetryLimits = { windowMs: 20_000, contentionMsMax: 5_000, failuresMax: 4 };
/** For a repair, which one failed request would end. A page of a scan takes minutes of a small table's capacity. */
export const REPAIR_RETRIES: RetryLimits = {
  windowMs: 10 * 60_000,
  contentionMsMax: 10 * 60_000,
  failuresMax: 11,
};
/** Full jitter up to base × 2^(n-1), so that conflicting writers do not retry in lockstep. */
const BACKOFFS = {
  soon: { baseMs: 10, capMs: 200 },
  later: { baseMs: 50, capMs: 1_000 },
};

interface FailedAttempt {
  readonly kind: 'failed';
  readonly failure: Failure;
  readonly cause: unknown;
}

type Attempt<Result> = { readonly kind: 'responded'; readonly response: Result } | FailedAttempt;

interface Operation {
  readonly service: AwsService;
  readonly name: string;
  readonly metrics: OperationMetrics;
}

export function createAwsCalls({
  clock,
  random,
  metrics,
  retries = REQUEST_RETRIES,
}: AwsCallOptions): AwsCalls {
  const closing = new AbortController();
  const throttledMs = { any: Number.NEGATIVE_INFINITY, read: Number.NEGATIVE_INFINITY };

  async function run<Result>(operation: Operation, request: AwsRequest<Result>): Promise<Result> {
    const startMs = clock.elapsedMs();
    let unanswered: FailedAttempt | undefined;
    const errorFor = ({ failure, cause }: FailedAttempt) =>
      errorOf(failure, {
        operation: operation.name,
        sideEffects: unanswered ? 'possible' : 'none',
        cause,
      });
    const conclude = (response: Result) => {
      if (unanswered && request.isInconclusive?.(response)) throw errorFor(unanswered);
      return response;
    };
    const mayRetry = retryBudget(clock, retries);
    for (let attempt = 1; ; attempt++) {
      const result = await tryOnce(operation, request);
      if (result.kind === 'responded') return conclude(result.response);

      const { failure } = result;
      if (failure.effect === 'unknown' && request.effect !== 'none') unanswered = result;
      const pause = pauseBefore(failure, request, attempt);
      const isWaited = pause !== undefined && mayRetry(failure) && (await waited(pause, startMs));
      if (!isWaited) throw errorFor(result);
    }
  }

  /** Returns false if the retry window has passed or the store is closing. */
  async function waited(ms: number, startMs: number): Promise<boolean> {
    if (clock.elapsedMs() - startMs >= retries.windowMs) return false;
    await clock.wait(jittered(ms, random), closing.signal);
    return !closing.signal.aborted;
  }

  async function tryOnce<Result>(
    operation: Operation,
    request: AwsRequest<Result>,
  ): Promise<Attempt<Result>> {
    const startMs = clock.elapsedMs();
    const end = (outcome: Failure['outcome'] | 'done' | 'refused') =>
      operation.metrics.ended(outcome, (clock.elapsedMs() - startMs) / 1_000);
    try {
      const response = await withTimeout(clock, TIMEOUT_MS[operation.service], request);
      end('done');
      return { kind: 'responded', response };
    } catch (cause) {
      if (request.signal?.aborted) throw unavailableError(`${operation.name} was aborted`);
      const recovered = request.recover?.(cause);
      if (recovered !== undefined) {
        end('refused');
        return { kind: 'responded', response: recovered.response };
      }
      const failure = failureOf(cause);
      end(failure.outcome);
      if (failure.outcome === 'throttled' && operation.service === 'dynamodb')
        recordThrottled(request);
      return { kind: 'failed', failure, cause };
    }
  }

  function recordThrottled({ effect }: AwsRequest<unknown>): void {
    throttledMs.any = clock.elapsedMs();
    if (effect === 'none') throttledMs.read = throttledMs.any;
  }

  return {
    operation(service, name) {
      const operation = { service, name, metrics: metrics.operation(service, name) };
      return (request) => run(operation, request);
    },
    pause: (round) =>
      clock.wait(jittered(backoffMs(BACKOFFS.later, round), random), closing.signal),
    throttledMs: (only) => throttledMs[only ?? 'any'],
    recordThrottledRead() {
      throttledMs.read = clock.elapsedMs();
    },
    close: () => closing.abort(),
  };
}

/** Races against the timeout because some SDK steps, such as credential lookup, ignore aborts. */
async function withTimeout<Result>(
  clock: Clock,
  limitMs: number,
  request: AwsRequest<Result>,
): Promise<Result> {
  request.signal?.throwIfAborted();
  const abort = new AbortController();
  const { promise: late, reject } = Promise.withResolvers<never>();
  const end = (): void => {
    reject(new AttemptTimeout());
    abort.abort();
  };
  const cancel = clock.alarm(limitMs, end);
  request.signal?.addEventListener('abort', end);
  try {
    return await Promise.race([request.send(abort.signal), late]);
  } finally {
    cancel();
    request.signal?.removeEventListener('abort', end);
  }
}

/** Returns undefined if the request must not be retried. */
function pauseBefore(
  failure: Failure,
  { effect, failsIfThrottled }: AwsRequest<unknown>,
  attempt: number,
): number | undefined {
  if (failure.again === 'no') return undefined;
  if (failsIfThrottled && failure.outcome === 'throttled') return undefined;
  if (effect === 'once' && failure.effect === 'unknown') return undefined;

  return backoffMs(BACKOFFS[failure.again], attempt);
}

/** Returns a function that records a failure of one request and says whether a retry is left. */
function retryBudget(clock: Clock, limits: RetryLimits): (failure: Failure) => boolean {
  let failures = 0;
  let deadlineMs: number | undefined;
  return ({ outcome }) => {
    if (outcome !== 'throttled' && outcome !== 'conflict') return ++failures < limits.failuresMax;
    deadlineMs ??= clock.elapsedMs() + limits.contentionMsMax;
    return clock.elapsedMs() < deadlineMs;
  };
}

function backoffMs({ baseMs, capMs }: (typeof BACKOFFS)['soon'], round: number): number {
  return Math.min(capMs, baseMs * 2 ** (round - 1));
}
