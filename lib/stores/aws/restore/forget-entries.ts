/** Makes a restored stream forget idempotency keys and deduplication values, in its journal or spilled (PROTOCOL R17). */

import { bytesValue, listValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { entryKey, entryPartitions, tailKey } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { TAIL } from '../streams/tail-item.ts';
import { decodeEntry } from '../values/entry-items.ts';
import {
  entryHash,
  hashText,
  isKeyHash,
  type JournalEntry,
  journalEntries,
} from '../values/journal.ts';

/** Leaves out the ring item, whose entries have no positions. */
export async function findEntries(
  table: Table,
  { tail }: CachedStream,
  matches: (entry: JournalEntry) => boolean,
): Promise<readonly JournalEntry[]> {
  const found = journalEntries(tail).filter(matches);
  for (const k of entryPartitions(tail.streamId))
    for await (const item of queryAll(table, { k })) {
      const entry = decodeEntry(item);
      if (matches(entry)) found.push(entry);
    }
  return found;
}

export async function forgetEntries(
  table: Table,
  { name, tail }: CachedStream,
  entries: readonly JournalEntry[],
): Promise<void> {
  if (entries.length === 0) return;
  const positions = new Set(entries.map(({ position }) => position));
  // Positions and numbers depend on every entry, so each is replaced with one that matches nothing.
  const hashes = journalEntries(tail).map(({ hash, position }) =>
    positions.has(position)
      ? entryHash(isKeyHash(hash) ? 'key' : 'value', `\0${hashText(hash)}`)
      : hash,
  );
  const values = { ':hashes': listValue(...hashes.map(bytesValue)) };
  await table.update(
    { key: tailKey(name), update: `SET ${TAIL.journalHashes} = :hashes`, values },
    'repair',
  );
  for (const { hash } of entries)
    await table.delete({ key: entryKey(tail.streamId, hash) }, 'repair');
}
