/**
 * Spilled idempotency keys and values of a large cache, one item each (PROTOCOL R17): p the position in the journal,
 * n a value's number, e the expiry, f a key's digest, and ttl the time in seconds from which DynamoDB may delete the item.
 */
import { NEVER_MS } from '../../../core/log/deduplication.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import type { Item, Table } from '../shared/table.ts';
import { entryKey, TTL_ATTRIBUTE } from '../shared/table-key.ts';
import { getAll, scanFrom } from '../shared/table-reads.ts';
import { hashText, type JournalEntry } from './journal.ts';

/** Bounded by the connections a process can spare. */
const WRITES_MAX = 32;
/** A new connection costs more CPU time than several writes, and a publish waits for its spill. */
const WRITES_PER_CONNECTION = 4;
/** Bounds the writes that concurrent spills duplicate. */
const STEP_ENTRIES = 16;
/** Far more than DynamoDB's clock can differ from an instance's. */
const TTL_MARGIN_MS = 3_600_000;
/** DynamoDB deletes an expired item for free within a few days. One that is older is in a table without TTL. */
const TTL_LAG_MS = 3 * 86_400_000;

export async function loadEntries(
  table: Table,
  id: StreamId,
  hashes: readonly Uint8Array[],
): Promise<readonly JournalEntry[]> {
  const keys = hashes.map((hash) => entryKey(id, hash));
  return (await getAll(table, keys)).map(decodeEntry);
}

export function decodeEntry(item: Item): JournalEntry {
  return {
    hash: Buffer.from(textOf(item, 's'), 'base64url'),
    position: numberOf(item, 'p'),
    number: numberOf(item, 'n'),
    expiresMs: numberOf(item, 'e'),
    digest: item['f'] && numberOf(item, 'f'),
  };
}

export async function putEntries(
  table: Table,
  id: StreamId,
  entries: readonly JournalEntry[],
): Promise<void> {
  const slots = new Slots(Math.min(WRITES_MAX, Math.ceil(entries.length / WRITES_PER_CONNECTION)));
  await allEnded(entries.map((entry) => slots.run(() => putEntry(table, id, entry))));
}

/** Like {@link putEntries}, but continues the work of a failed or concurrent spill. Writing an item again is billed. */
export async function putAbsentEntries(
  table: Table,
  id: StreamId,
  entries: readonly JournalEntry[],
): Promise<void> {
  for (let at = 0; at < entries.length; at += STEP_ENTRIES) {
    const step = entries.slice(at, at + STEP_ENTRIES);
    // A value that was evicted from a small cache can be in the journal twice, and a read takes each key once.
    const hashes = new Map(step.map(({ hash }) => [hashText(hash), hash]));
    const stored = await loadEntries(table, id, [...hashes.values()]);
    const positions = new Map(stored.map(({ hash, position }) => [hashText(hash), position]));
    const absent = step.filter(({ hash, position }) => positions.get(hashText(hash)) !== position);
    await putEntries(table, id, absent);
  }
}

/** The condition keeps a late copy from replacing a newer entry. */
async function putEntry(table: Table, id: StreamId, entry: JournalEntry): Promise<void> {
  const { hash, position, number, expiresMs, digest } = entry;
  const { k, s } = entryKey(id, hash);
  const ttl = numberValue(Math.ceil((expiresMs + TTL_MARGIN_MS) / 1_000));
  const item = {
    k: textValue(k),
    s: textValue(s),
    p: numberValue(position),
    n: numberValue(number),
    e: numberValue(expiresMs),
    ...(digest !== undefined && { f: numberValue(digest) }),
    ...(expiresMs < NEVER_MS && { [TTL_ATTRIBUTE]: ttl }),
  };
  const condition = 'attribute_not_exists(#k) OR #p < :position';
  await table.put({ item, condition, values: { ':position': item.p } }, 'orphan');
}

interface Cleanup {
  /** The entries that were just written. */
  readonly added: readonly JournalEntry[];
  /** Values up to this number are evicted. */
  readonly evicted: number;
  readonly nowMs: number;
}

/**
 * Scans from a new entry's hash, a random position, over twice as many items as were added, and deletes those that are
 * no longer needed. That bounds the table to about two items per needed one, without a list.
 */
export async function removeObsoleteEntries(
  table: Table,
  id: StreamId,
  { added, evicted, nowMs }: Cleanup,
): Promise<void> {
  const last = added.at(-1);
  if (last === undefined) return;
  const items = await scanFrom(table, entryKey(id, last.hash), { limit: 2 * added.length });
  const isObsolete = ({ number, expiresMs }: JournalEntry) =>
    (number > 0 && number <= evicted) || expiresMs + TTL_LAG_MS < nowMs;
  // The condition spares an entry that was recorded again.
  const remove = ({ hash, position }: JournalEntry) =>
    table.delete(
      {
        key: entryKey(id, hash),
        condition: '#p = :position',
        values: { ':position': numberValue(position) },
      },
      'obsolete',
    );
  const slots = new Slots(WRITES_MAX);
  const obsolete = items.map(decodeEntry).filter(isObsolete);
  await allEnded(obsolete.map((entry) => slots.run(() => remove(entry))));
}
