/**
 * Sheds load from a tail that cannot take more commits (PROTOCOL R17, R35). The condition of one with values or keys
 * holds only briefly and a failed write is billed, so retrying inside a request would use up the partition's capacity.
 */
import { StoreError, unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { jittered } from '../shared/jitter.ts';
import type { Table } from '../shared/table.ts';
import { isThrottled } from '../shared/throttling.ts';
import type { Tail } from '../streams/tail-item.ts';

/** The first wait is up to twice this. The next three double, so four take at most 3 s. */
const OVERLOAD_WAIT_MS = 100;
const DOUBLINGS_MAX = 3;
/** Those for congestion take at least as long as a throttled write is retried. */
const WAITS_MAX = { values: 4, congestion: 9 };
/** A stream is busy if it has spilled a publish that is younger. After a failed spill, commits wait no longer. */
const BUSY_MS = 1_000;
/** As long as a throttled write is retried. A stream that is only busy spills much more often. */
const STARVED_MS = 5_000;

/**
 * The cause of an overload. With `values`, the tail gets more deduplication values and keys than
 * it can spill. With `congestion`, DynamoDB throttles the writes of a busy stream.
 */
export type Overload = keyof typeof WAITS_MAX;

const MESSAGES: Record<Overload, string> = {
  values:
    'the stream gets more deduplicated publishes than it can take; retry the request, and use batches or a super stream; give a batch one idempotency key for the request instead of one for each message',
  congestion:
    'DynamoDB throttles the publishes to this stream; retry the request, and use batches or a super stream, or raise the capacity of a provisioned table',
};

/** Runs `work` with updates that are not retried when they are throttled. `work` must be harmless to abandon. */
export async function unlessThrottled<Result>(
  context: AwsContext,
  work: (context: AwsContext) => Promise<Result>,
): Promise<Result | 'throttled'> {
  const { table, clock } = context;
  const update: Table['update'] = (request, resend) =>
    table.update({ ...request, isPerishable: true }, resend);
  const startMs = clock.elapsedMs();
  try {
    return await work({ ...context, table: { ...table, update } });
  } catch (error) {
    if (wasThrottled(context, error, startMs)) return 'throttled';
    throw error;
  }
}

/** Whether the table refused a request that began at `startMs`, without effect. */
export function wasThrottled(
  { throttledMs }: AwsContext,
  error: unknown,
  startMs: number,
): boolean {
  return error instanceof StoreError && error.sideEffects === 'none' && throttledMs() >= startMs;
}

/**
 * Whether a spill that was due at `dueMs` has lost its place to commits in a throttled table. A longer tail makes each
 * commit dearer, which would keep the table throttled, so commits then spill first (PROTOCOL R35).
 */
export function isStarved(context: AwsContext, dueMs: number): boolean {
  return isThrottled(context) && context.clock.nowMs() - dueMs > STARVED_MS;
}

/**
 * Whether commits must leave room for spills. Their retries would otherwise keep a busy tail throttled and above one
 * write unit, which halves its rate for as long as the load lasts (PROTOCOL R35). Making room takes reads.
 */
export function isCongested(context: AwsContext, { timeBelowMs }: Tail): boolean {
  if (!isThrottled(context) || isThrottled(context, 'read')) return false;
  return Math.abs(context.clock.nowMs() - timeBelowMs) < BUSY_MS;
}

/** Waits without writing, or gives up. `waits` counts the commit's earlier ones. */
export async function waitOutOverload(
  { clock, random }: AwsContext,
  waits: number,
  cause: Overload,
): Promise<void> {
  if (waits >= WAITS_MAX[cause]) throw overloaded(cause);
  const waitMs = OVERLOAD_WAIT_MS * 2 ** Math.min(waits, DOUBLINGS_MAX);
  await clock.wait(waitMs + jittered(waitMs, random), new AbortController().signal);
}

export function overloaded(cause: Overload): StoreError {
  return unavailableError(MESSAGES[cause]);
}
