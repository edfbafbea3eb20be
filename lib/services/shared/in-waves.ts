/** Maps over items with bounded concurrency, to avoid flooding the store. */
const CONCURRENCY = 32;

/**
 * Results in the order of the items. A failure waits for the rest of its wave, because work that outlived its request could
 * undo a later one (SPEC T20).
 */
export async function inWaves<Item, Result>(
  items: readonly Item[],
  run: (item: Item) => Promise<Result>,
  width = CONCURRENCY,
): Promise<readonly Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += width) {
    const wave = items.slice(at, at + width).map(run);
    await Promise.allSettled(wave);
    results.push(...(await Promise.all(wave)));
  }
  return results;
}
