/** The time that all groups of one report may spend on counting retained rows (SPEC MO3). */
import type { Clock } from '../../ports/clock.ts';

/** Well within the time that a function has after its deadline. */
const COUNTING_MS_MAX = 2_000;

/** A stopwatch that runs while any read is active, so concurrent reads are charged once. */
export class CountingBudget {
  readonly #clock: Pick<Clock, 'elapsedMs'>;
  #activeReads = 0;
  #activeSinceMs = 0;
  #earlierMs = 0;

  constructor(clock: Pick<Clock, 'elapsedMs'>) {
    this.#clock = clock;
  }

  hasTime(): boolean {
    return this.#spentMs() < COUNTING_MS_MAX;
  }

  async charge<Result>(read: () => Promise<Result>): Promise<Result> {
    if (this.#activeReads === 0) this.#activeSinceMs = this.#clock.elapsedMs();
    this.#activeReads += 1;
    try {
      return await read();
    } finally {
      if (this.#activeReads === 1) this.#earlierMs = this.#spentMs();
      this.#activeReads -= 1;
    }
  }

  #spentMs(): number {
    const activeMs = this.#activeReads === 0 ? 0 : this.#clock.elapsedMs() - this.#activeSinceMs;
    return this.#earlierMs + activeMs;
  }
}
