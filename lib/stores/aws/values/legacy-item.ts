/**
 * One value of a large deduplication cache (PROTOCOL R17): u commit id, n sequence number, e
 * expiry. Only layouts before 9 wrote it.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { bytesOf, numberOf, textOf } from '../shared/attribute.ts';
import type { Item, Table } from '../shared/table.ts';
import { valueKey } from '../shared/table-key.ts';
import { getAll } from '../shared/table-reads.ts';
import { valueHash } from './legacy-ring.ts';

export interface StoredValue {
  readonly key: string;
  readonly ulid: Uint8Array;
  readonly number: number;
  readonly expiresMs: number;
}

/** Keyed by sort key. */
export type ValueItems = ReadonlyMap<string, StoredValue>;

export async function loadLegacyItems(
  table: Table,
  streamId: StreamId,
  values: Iterable<string>,
): Promise<ValueItems> {
  const keys = [...values].map((value) => valueKey(streamId, valueHash(value).key));
  const found = await getAll(table, keys);
  return new Map(found.map(decodeValue).map((item) => [item.key, item]));
}

export function decodeValue(item: Item): StoredValue {
  return {
    key: textOf(item, 's'),
    ulid: bytesOf(item, 'u'),
    number: numberOf(item, 'n'),
    expiresMs: numberOf(item, 'e'),
  };
}
