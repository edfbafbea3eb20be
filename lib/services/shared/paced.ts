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
  let endMs = clock.elapsedMs() + SLICE_MS;
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
    if (clock.elapsedMs() < endMs) continue;
    await clock.wait(0, new AbortController().signal);
    endMs = clock.elapsedMs() + SLICE_MS;
  }
}
