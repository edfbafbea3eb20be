/**
 * The spilled values of a small cache, all in one item (PROTOCOL R17): n the newest value's number, d the entries,
 * oldest first. A write costs at most 4 units however many values it adds, and a lookup one read.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { bytesOf, bytesValue, numberValue, textValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { ringKey } from '../shared/table-key.ts';
import { HASH_BYTES, type RecordedEntry, TIME_BYTES } from './journal.ts';

const NUMBER_BYTES = 6;
const NUMBER_AT = HASH_BYTES + TIME_BYTES;
const ENTRY_BYTES = NUMBER_AT + NUMBER_BYTES;

export async function loadRing(table: Table, id: StreamId): Promise<readonly RecordedEntry[]> {
  const item = await table.get(ringKey(id));
  const bytes = Buffer.from(item === undefined ? [] : bytesOf(item, 'd'));
  return Array.from({ length: Math.floor(bytes.length / ENTRY_BYTES) }, (_, index) => {
    const entry = bytes.subarray(index * ENTRY_BYTES);
    return {
      hash: entry.subarray(0, HASH_BYTES),
      expiresMs: entry.readUIntBE(HASH_BYTES, TIME_BYTES),
      number: entry.readUIntBE(NUMBER_AT, NUMBER_BYTES),
    };
  });
}

/**
 * `entries` must start at the base of a journal that was read before this call. The ring then has all older values, so
 * of two concurrent writes the one with the newer value is complete.
 */
export async function addToRing(
  table: Table,
  id: StreamId,
  { entries, evicted }: { readonly entries: readonly RecordedEntry[]; readonly evicted: number },
): Promise<void> {
  const newest = entries.at(-1)?.number;
  if (newest === undefined) return;
  const stored = await loadRing(table, id);
  const storedThrough = stored.at(-1)?.number ?? 0;
  if (storedThrough >= newest) return;
  const added = entries.filter(({ number }) => number > storedThrough);
  const kept = [...stored, ...added].filter(({ number }) => number > evicted);
  const { k, s } = ringKey(id);
  const d = bytesValue(Buffer.concat(kept.map(encodeEntry)));
  await table.put(
    {
      item: { k: textValue(k), s: textValue(s), n: numberValue(newest), d },
      condition: 'attribute_not_exists(#k) OR #n < :newest',
      values: { ':newest': numberValue(newest) },
    },
    'orphan',
  );
}

function encodeEntry({ hash, expiresMs, number }: RecordedEntry): Uint8Array {
  const entry = Buffer.alloc(ENTRY_BYTES);
  entry.set(hash);
  entry.writeUIntBE(expiresMs, HASH_BYTES, TIME_BYTES);
  entry.writeUIntBE(number, NUMBER_AT, NUMBER_BYTES);
  return entry;
}
