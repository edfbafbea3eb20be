/**
 * Looks up values and keys for one snapshot of the tail (PROTOCOL R17). The tail was read first, and an entry leaves its
 * journal only after it was written elsewhere, so together these reads cover everything up to the journal's end.
 */
import { evictedThrough, type ValueCache } from '../../../core/log/deduplication.ts';
import type { KeyRecords } from '../../../core/log/idempotency.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import type { Table } from '../shared/table.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { Tail } from '../streams/tail-item.ts';
import { loadEntries } from './entry-items.ts';
import { entryHash, hashText, journalEntries, type RecordedEntry } from './journal.ts';
import { loadLegacyItems, type ValueItems } from './legacy-item.ts';
import { findLegacyValue } from './legacy-ring.ts';
import { loadRing } from './ring-item.ts';

export interface Wanted {
  readonly values: ReadonlySet<string>;
  readonly keys: ReadonlySet<string>;
}

/** The entries outside the tail. */
export interface SpilledEntries {
  readonly entries: readonly RecordedEntry[];
  readonly legacy: ValueItems;
}

const NO_ITEMS: ValueItems = new Map();

/** The newest value that is stored as in older layouts. */
export function legacyThrough({ journal, valuesRecorded }: Tail): number {
  return journal?.legacyThrough ?? valuesRecorded;
}

/** Reads only the places that can have a cached value. */
export async function loadSpilled(
  table: Table,
  { tail, settings }: CachedStream,
  { values, keys }: Wanted,
): Promise<SpilledEntries> {
  const { streamId, journal } = tail;
  const size = effectiveSettings(settings).deduplication?.cache_size ?? 0;
  const evicted = evictedThrough(tail.valuesRecorded, size);
  const mayHaveValues = (through = 0) => values.size > 0 && through > evicted;
  const hashes = [
    ...(mayHaveValues(journal?.itemsThrough) ? values : []).values().map(hashOfValue),
    ...(journal?.itemsThrough === undefined ? [] : keys).values().map(hashOfKey),
  ];
  const [items, ring, legacy] = await Promise.all([
    loadEntries(table, streamId, hashes),
    mayHaveValues(journal?.ringThrough) ? loadRing(table, streamId) : [],
    mayHaveValues(legacyThrough(tail)) ? loadLegacyItems(table, streamId, values) : NO_ITEMS,
  ]);
  return { entries: [...items, ...ring], legacy };
}

/** Whether {@link loadSpilled} for the first snapshot also serves the second. */
export function hasSameSpilled(one: Tail, other: Tail): boolean {
  return (
    one.streamId === other.streamId &&
    one.epoch === other.epoch &&
    one.journal?.base === other.journal?.base &&
    legacyThrough(one) === legacyThrough(other)
  );
}

export function hashOfValue(value: string): Uint8Array {
  return entryHash('value', value);
}

export function hashOfKey(key: string): Uint8Array {
  return entryHash('key', key);
}

export function recordedEntries(
  tail: Tail,
  { entries, legacy }: SpilledEntries,
): ValueCache & KeyRecords {
  // The newest entry of a hash comes last. Keys have no numbers, but theirs are in order already.
  const all = [...entries, ...journalEntries(tail)].sort((one, other) => one.number - other.number);
  const newest = new Map(all.map((entry) => [hashText(entry.hash), entry]));
  const hasLegacy = legacy.size > 0 || tail.ring.bytes.length > 0;
  return {
    count: tail.valuesRecorded,
    find: (value) =>
      newest.get(hashText(hashOfValue(value))) ??
      (hasLegacy ? findLegacyValue(tail.ring, legacy, value) : undefined),
    recordOf: (key) => newest.get(hashText(hashOfKey(key))),
  };
}
