/** Bounds one step of a removal, which works a page of items or names at a time. */
import type { Clock } from '../../../ports/clock.ts';

/** An index page then has about 4,000 refs, and takes a tenth of a CPU second. */
export const PAGE_ITEMS = 256;
const STEP_PAGES = 128;
const STEP_MS = 10_000;

export class StepBudget {
  readonly #clock: Clock;
  readonly #endMs: number;
  #pages = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#endMs = clock.elapsedMs() + STEP_MS;
  }

  /** Counts a finished page, and returns whether the step may take another. So every step makes progress. */
  allowsNextPage(): boolean {
    return ++this.#pages < STEP_PAGES && this.#clock.elapsedMs() < this.#endMs;
  }
}
