/**
 * One value of a large deduplication cache (PROTOCOL R17): u commit id, n sequence number, e
 * expiry. The commit's transaction writes it, conditional on the item that was read.
 */
import type { RecordedValue } from '../../core/log/deduplication.ts';
import type { StreamId } from '../../core/log/ids.ts';
import type { Ulid } from '../../format/ulid.ts';
import {
  bytesOf,
  bytesValue,
  numberOf,
  numberValue,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import type { Item, Table, TransactionStep } from '../shared/table.ts';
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
  { values, read }: { readonly values: Iterable<string>; readonly read: 'getMany' | 'transactGet' },
): Promise<ValueItems> {
  const keys = [...values].map((value) => valueKey(streamId, valueHash(value).key));
  const found = await getAll(table, keys, read);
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

export interface NewValue {
  readonly streamId: StreamId;
  readonly key: string;
  readonly value: Pick<RecordedValue, 'number' | 'expiresMs'>;
  readonly ulid: Ulid;
  readonly before: StoredValue | undefined;
}

export function putValue({ streamId, key, value, ulid, before }: NewValue): TransactionStep {
  const { k, s } = valueKey(streamId, key);
  const item = {
    k: textValue(k),
    s: textValue(s),
    u: bytesValue(ulid),
    n: numberValue(value.number),
    e: numberValue(value.expiresMs),
  };
  // Both conditions are defensive: every such commit checks and increments the value count in the tail.
  if (before === undefined) return { kind: 'put', item, condition: 'attribute_not_exists(#k)' };
  return {
    kind: 'put',
    item,
    condition: '#u = :read AND #n = :number',
    values: { ':read': bytesValue(before.ulid), ':number': numberValue(before.number) },
  };
}
