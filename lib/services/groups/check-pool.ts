/**
 * Runs more checks at once while they are quick, and fewer while they are slow. The check of a backlog makes over a hundred
 * requests before it saves anything, so 64 of them would take a small function most of its run.
 */
import type { Clock } from '../../ports/clock.ts';

const CHECKS_AT_ONCE_MIN = 8;
export const CHECKS_AT_ONCE_MAX = 64;
const SLOW_CHECK_MS = 1_000;

export class CheckPool {
  readonly #clock: Clock;
  #width = CHECKS_AT_ONCE_MIN;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Starts the items in order. `check` must not reject. */
  async run<Item>(items: Iterable<Item>, check: (item: Item) => Promise<void>): Promise<void> {
    const running = new Set<Promise<void>>();
    for (const item of items) {
      while (running.size >= this.#width) await Promise.race(running);
      const beganMs = this.#clock.elapsedMs();
      const ended = check(item).then(() => {
        running.delete(ended);
        this.#adjust(this.#clock.elapsedMs() - beganMs);
      });
      running.add(ended);
    }
    await Promise.all(running);
  }

  #adjust(tookMs: number): void {
    this.#width =
      tookMs < SLOW_CHECK_MS
        ? Math.min(this.#width + 1, CHECKS_AT_ONCE_MAX)
        : Math.max(this.#width - 1, CHECKS_AT_ONCE_MIN);
  }
}
