/** Sizes a worker's claims by its measured pace: fast handlers get batches, and slow jobs stay available to others. */
import { isSmallFunction } from '../read/small-function.ts';
import type { Timer } from '../shared/timer.ts';

/** A worker claims ahead only as much as it finishes in this time. */
const WORK_AHEAD_MS = 100;
const BATCH_SIZE_MAX = 100;
/** For a worker that finished its whole claim in that time. A receive on AWS can take 200 ms. */
const FAST_BATCH_SIZE_MAX = 250;
/** A receive from a super stream takes longer, and its `max_in_flight` applies to each partition. */
const PARTITIONED_BATCH_SIZE_MAX = 500;
/** Keeps one fast message from causing a full batch of slow ones. */
const GROWTH_FACTOR = 4;
/** The default of `max_in_flight`, which caps a claim anyway. */
const CLAIM_SIZE_MAX = 1_000;

export class ClaimSize {
  readonly #timer: Timer;
  readonly #isSmallFunction = isSmallFunction();
  #batch = 0;

  constructor(timer: Timer) {
    this.#timer = timer;
  }

  next(freeSlots: number): number {
    return Math.min(Math.max(freeSlots, this.#batch), CLAIM_SIZE_MAX);
  }

  /** Starts timing a claim. Call the result whenever one of its handlers ends. */
  measure(partitions = 1): () => void {
    const now = this.#timer.now?.bind(this.#timer);
    if (now === undefined) return () => {};
    const startedAt = now();
    const fastSizeMax = partitions > 1 ? PARTITIONED_BATCH_SIZE_MAX : FAST_BATCH_SIZE_MAX;
    let finished = 0;
    return () => {
      const factor = Math.min(WORK_AHEAD_MS / (now() - startedAt), GROWTH_FACTOR);
      const sizeMax = factor > 1 && !this.#isSmallFunction ? fastSizeMax : BATCH_SIZE_MAX;
      this.#batch = Math.min(Math.floor(++finished * factor), sizeMax);
    };
  }
}
