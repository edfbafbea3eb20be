/**
 * Sizes the batches of a consumer whose user has set no size: it takes as much at once as it has shown that it finishes
 * in time. Workers, push and `consume` share this rule (SPEC LR45).
 */

/** Keeps one fast message from causing a full batch of slow ones. */
const GROWTH_FACTOR = 4;

/** Messages that share a crash too often are then delivered singly, so only this many may come near that (SPEC S45). */
export const SHARED_CRASH_MESSAGES_MAX = 250;

/** What a consumer has done of one batch. */
export interface Pace {
  readonly finished: number;
  readonly elapsedMs: number;
}

export interface BatchLimits {
  /** The time in which a batch should be finished. */
  readonly targetMs: number;
  readonly sizeMax: number;
}

/** Only a slow batch lowers the size, because a short one that ends in time may just have found few messages. It can return 0. */
export function nextBatchSize(
  size: number,
  { finished, elapsedMs }: Pace,
  { targetMs, sizeMax }: BatchLimits,
): number {
  const fitting = Math.floor(finished * Math.min(targetMs / elapsedMs, GROWTH_FACTOR));
  return Math.min(elapsedMs > targetMs ? fitting : Math.max(size, fitting), sizeMax);
}
