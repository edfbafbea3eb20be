/** Sizes a worker's claims by its measured pace: fast handlers get batches, and slow jobs stay available to others. */
import { nextBatchSize, SHARED_CRASH_MESSAGES_MAX } from '../../wire/batch-size.ts';
import { isSmallFunction } from '../read/small-function.ts';
import type { Terms } from '../resources/group-settings.ts';
import type { Timer } from '../shared/timer.ts';

/** A worker claims ahead only as much as it finishes in this time. */
const WORK_AHEAD_MS = 100;
/** The most that a receive takes. A response also ends at 4 MiB. */
const CLAIM_SIZE_MAX = 10_000;
const SMALL_FUNCTION_SIZE_MAX = 100;

export class ClaimSize {
  readonly #timer: Timer;
  readonly #limits = {
    targetMs: WORK_AHEAD_MS,
    sizeMax: isSmallFunction() ? SMALL_FUNCTION_SIZE_MAX : CLAIM_SIZE_MAX,
  };
  #batch = 0;

  constructor(timer: Timer) {
    this.#timer = timer;
  }

  next(freeSlots: number, { hasFewAttempts }: Pick<Terms, 'hasFewAttempts'> = {}): number {
    const batch = hasFewAttempts ? Math.min(this.#batch, SHARED_CRASH_MESSAGES_MAX) : this.#batch;
    return Math.min(Math.max(freeSlots, batch), CLAIM_SIZE_MAX);
  }

  /** Starts timing a claim. Call the result whenever one of its handlers ends. */
  measure(): () => void {
    const now = this.#timer.now?.bind(this.#timer);
    if (now === undefined) return () => {};
    const startedAt = now();
    let finished = 0;
    return () => {
      const pace = { finished: ++finished, elapsedMs: now() - startedAt };
      this.#batch = nextBatchSize(this.#batch, pace, this.#limits);
    };
  }
}
