/** Keeps many requests to a destination open, because each one mostly waits (SPEC AR15). */

export const REQUESTS_AT_ONCE = 32;

/** After a failure it starts no further item, and throws once the started ones have ended. */
export async function forEachAtOnce<Item>(
  items: Iterable<Item> | AsyncIterable<Item>,
  work: (item: Item) => Promise<unknown>,
): Promise<void> {
  const pending = (async function* () {
    yield* items;
  })();
  const workers = Array.from({ length: REQUESTS_AT_ONCE }, async () => {
    for await (const item of pending) await work(item);
  });
  for (const outcome of await Promise.allSettled(workers))
    if (outcome.status === 'rejected') throw outcome.reason;
}
