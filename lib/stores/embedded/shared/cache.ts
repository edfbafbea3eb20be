/** An LRU cache for entries that are invalidated often. */
import { LRUCache } from 'lru-cache';

/** With the `max` option, `clear` and deleting the last entry would take time in proportion to the capacity. */
export function createCache<Key extends string, Value extends object>(
  entriesMax: number,
): LRUCache<Key, Value> {
  return new LRUCache({ maxSize: entriesMax, sizeCalculation: () => 1 });
}
