/** A token bucket per client, in the memory of one process. By default the burst is one second's worth (SPEC A10). */

import { LRUCache } from 'lru-cache';
import type { Clock } from '../../ports/clock.ts';

/** An evicted client starts again with a full bucket. */
const CLIENTS_MAX = 100_000;

export interface RateLimiter {
  /** Counts one request. Returns false, without counting it, if the client is over its limit. */
  tryAcquire(client: string): boolean;
  /** Whether `tryAcquire` would succeed. */
  hasQuota(client: string): boolean;
}

export function createRateLimiter(perSecond: number, clock: Clock, burst = perSecond): RateLimiter {
  const buckets = new LRUCache<string, { left: number; atMs: number }>({
    maxSize: CLIENTS_MAX,
    sizeCalculation: () => 1,
  });
  const leftAt = (client: string, atMs: number) => {
    const bucket = buckets.get(client) ?? { left: burst, atMs };
    return Math.min(burst, bucket.left + ((atMs - bucket.atMs) * perSecond) / 1_000);
  };
  return {
    hasQuota: (client) => leftAt(client, clock.elapsedMs()) >= 1,
    tryAcquire(client) {
      const atMs = clock.elapsedMs();
      const left = leftAt(client, atMs);
      if (left < 1) return false;
      buckets.set(client, { left: left - 1, atMs });
      return true;
    },
  };
}
