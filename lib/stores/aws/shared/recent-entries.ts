/** An LRU cache bounded by entry count. It uses `maxSize` because `max` preallocates every slot. */
import { LRUCache } from 'lru-cache';

export function recentEntries<Key extends {}, Value extends {}>(
  entriesMax: number,
): LRUCache<Key, Value> {
  return new LRUCache({ maxSize: entriesMax, sizeCalculation: () => 1 });
}
