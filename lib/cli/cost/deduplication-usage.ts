/** What idempotency keys and deduplication values add to a workload's publishes (PROTOCOL R17). */

import { SMALL_CACHE_MAX } from '../../core/log/deduplication.ts';
import { ENTRIES_KEPT, ENTRIES_PER_SPILL } from '../../stores/aws/values/spill-journal.ts';
import { OPERATION_UNITS, sumUnits, type Units } from './operation-units.ts';
import { meanMs, STORE_LATENCY } from './store-latency.ts';
import { GIB, volumeOf } from './volume.ts';
import type { Workload } from './workload.ts';

/** A tail with half of its refs. */
const TAIL_BYTES = 450;
const JOURNAL_ENTRY_BYTES = 20;
const RING_ENTRY_BYTES = 24;
/** Includes the 100 bytes that DynamoDB bills for each item. */
const ENTRY_ITEM_BYTES = 190;
/** DynamoDB deletes an expired item within a few days. */
const TTL_LAG_MS = 2 * 86_400_000;

export interface DeduplicationUsage {
  readonly units: Units;
  readonly tableGib: number;
  /** The time that publishes wait for it. */
  readonly apiSeconds: number;
}

/** Assumes that every message has a key or value, and that none repeats. */
export function deduplicationUsage(workload: Workload): DeduplicationUsage {
  const { batch, streams, messagesPerSecond, idempotencyWindowMs, cacheSize = 0 } = workload;
  const { publishes } = volumeOf(workload);
  const keys = idempotencyWindowMs === undefined ? 0 : batch;
  const values = Math.min(batch, cacheSize);
  const isLarge = cacheSize > SMALL_CACHE_MAX;
  const entries = keys + values;
  const items = keys + (isLarge ? values : 0);
  const spills = Math.min(entries / ENTRIES_PER_SPILL, 1);
  const usesRing = !isLarge && cacheSize > ENTRIES_KEPT;
  const ringUnits = usesRing ? Math.ceil((cacheSize * RING_ENTRY_BYTES) / 1_024) : 0;
  const journal = ENTRIES_KEPT + ENTRIES_PER_SPILL / 2 + entries;
  const tailUnits = Math.ceil((TAIL_BYTES + journal * JOURNAL_ENTRY_BYTES) / 1_024);
  const { tailRead, entryItem, removeEntryItem } = OPERATION_UNITS;
  const write = { puts: 0, gets: 0, writeUnits: 1, readUnits: 0 };
  const perPublish = sumUnits([
    [write, tailUnits - 1 + spills * (tailUnits + ringUnits)],
    // The tail after the upload, the ring, and a spill's search for obsolete items.
    [tailRead, Math.min(entries, 1) + (usesRing ? 1 + spills : 0) + (items > 0 ? spills : 0)],
    [entryItem, items],
    [removeEntryItem, items - keys],
  ]);
  const keyItems =
    keys > 0 ? (messagesPerSecond * ((idempotencyWindowMs ?? 0) + TTL_LAG_MS)) / 1_000 : 0;
  const valueItems = isLarge ? 2 * cacheSize * streams : 0;
  const readMs = meanMs(STORE_LATENCY.dynamodbRead);
  const writeMs = meanMs(STORE_LATENCY.dynamodbWrite);
  const waitMs = entries === 0 ? 0 : 2 * readMs + spills * (readMs + 3 * writeMs);
  return {
    units: sumUnits([[perPublish, publishes]]),
    tableGib: ((keyItems + valueItems) * ENTRY_ITEM_BYTES) / GIB,
    apiSeconds: (publishes * waitMs) / 1_000,
  };
}
