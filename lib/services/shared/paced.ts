/** Spreads a long computation over turns of the event loop, so that other requests are served meanwhile. */
import type { Clock } from '../../ports/clock.ts';

const SLICE_MS = 10;

export function pacedMap<Item, Result>(
  clock: Clock,
  items: readonly Item[],
  convert: (item: Item) => Result,
): Promise<Result[]> {
  function* convertAll(): Generator<void, Result[]> {
    const results: Result[] = [];
    for (const item of items) {
      results.push(convert(item));
      yield;
    }
    return results;
  }
  return paced(clock, convertAll());
}

/** The work yields wherever it may be paused. */
export async function paced<Result>(clock: Clock, work: Iterator<void, Result>): Promise<Result> {
  const pacer = new Pacer(clock);
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
    if (pacer.isDue()) await pacer.yieldIfDue();
  }
}

/** For a loop that awaits only a store. A folder answers without a turn of the event loop. */
export class Pacer {
  readonly #clock: Clock;
  #endMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#endMs = clock.elapsedMs() + SLICE_MS;
  }

  isDue(): boolean {
    return this.#clock.elapsedMs() >= this.#endMs;
  }

  async yieldIfDue(): Promise<void> {
    if (!this.isDue()) return;
    await this.#clock.wait(0, new AbortController().signal);
    this.#endMs = this.#clock.elapsedMs() + SLICE_MS;
  }
}
