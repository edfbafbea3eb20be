/** Maps over items with bounded concurrency, to avoid flooding the store. */
const CONCURRENCY = 32;

/** Results in the order of the items. */
export async function inWaves<Item, Result>(
  items: readonly Item[],
  run: (item: Item) => Promise<Result>,
  width = CONCURRENCY,
): Promise<readonly Result[]> {
  const results: Result[] = [];
  for (let at = 0; at < items.length; at += width) {
    results.push(...(await Promise.all(items.slice(at, at + width).map(run))));
  }
  return results;
}
