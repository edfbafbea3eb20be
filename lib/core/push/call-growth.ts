/** Sizes the calls of a target without a `batch_size` (SPEC PU64-PU69). What a runner learns here is never stored. */

import { nextBatchSize } from '../../wire/batch-size.ts';
import {
  GROWN_CALL_MS,
  PUSH_BATCH_SIZE_DEFAULT,
  PUSH_BATCH_SIZE_MAX,
} from '../../wire/pushed-batch.ts';
import { type GroupSettings, inFlightMaxOf, isSerial } from '../groups/group.ts';
import type { CallResult, PushTarget } from './target.ts';

/** What a runner has learned about the size of call that its handler can take. */
export interface Growth {
  /** The batch size that the handler has finished in time. */
  readonly size: number;
  /**
   * The number of messages to send in small calls before one may grow again. It covers those of a grown call that
   * failed.
   */
  readonly suspects: number;
}

export const NO_GROWTH: Growth = { size: 0, suspects: 0 };

interface SizedCall {
  readonly mayGrow?: boolean;
  readonly sent: readonly unknown[];
  readonly result: CallResult;
  readonly startMs: number;
  readonly nowMs: number;
}

interface Demand {
  readonly settings: GroupSettings;
  readonly concurrency: number;
  /** The number of messages that wait for a call. */
  readonly backlog: number;
}

/** The size of a call that has not grown. */
export function batchSizeOf({ batchSize }: PushTarget): number {
  return batchSize ?? PUSH_BATCH_SIZE_DEFAULT;
}

/**
 * Whether the target's calls may grow. Fair delivery and priorities need small calls, and a window or a rate was chosen
 * for calls of a known size.
 */
export function allowsGrowth(target: PushTarget, { fairness, queue }: GroupSettings): boolean {
  if (target.batchSize !== undefined || target.batchWindowMs > 0 || target.rate) return false;
  return fairness !== 'key' && !queue?.maxPriority;
}

/**
 * The size of the next call. It spreads the backlog and `max_in_flight` over the concurrent calls, so that growth
 * leaves none of them idle.
 */
export function grownSizeOf({ size }: Growth, { settings, concurrency, backlog }: Demand): number {
  const slots = isSerial(settings) ? 1 : concurrency;
  const share = Math.min(Math.ceil(backlog / slots), Math.floor(inFlightMaxOf(settings) / slots));
  return Math.max(Math.min(size, share), PUSH_BATCH_SIZE_DEFAULT);
}

function hasGrown({ mayGrow = false, sent }: SizedCall): boolean {
  return mayGrow && sent.length > PUSH_BATCH_SIZE_DEFAULT;
}

/** Whether a grown call has failed as a whole. Its size may be the cause, so it says nothing about its messages. */
export function isFailedGrowth(call: SizedCall): boolean {
  return hasGrown(call) && ['failed', 'too_large'].includes(call.result.kind);
}

export function growthAfter({ size, suspects }: Growth, call: SizedCall): Growth {
  const { sent, result, startMs, nowMs } = call;
  if (isFailedGrowth(call)) return { size: 0, suspects: suspects + sent.length };
  if (suspects > 0)
    return { size: 0, suspects: Math.max(suspects - (hasGrown(call) ? 0 : sent.length), 0) };
  if (result.kind !== 'done' || result.maxBatchSize === undefined) return NO_GROWTH;

  const { failures, maxBatchSize } = result;
  // A handler that returns messages unstarted has disproved the earlier size.
  const proven = failures.some(({ isUnstarted }) => isUnstarted) ? 0 : size;
  const pace = { finished: sent.length - failures.length, elapsedMs: Math.max(nowMs - startMs, 0) };
  const limits = { targetMs: GROWN_CALL_MS, sizeMax: Math.min(maxBatchSize, PUSH_BATCH_SIZE_MAX) };
  return { size: nextBatchSize(proven, pace, limits), suspects: 0 };
}
