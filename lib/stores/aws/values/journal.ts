/**
 * The journal: the deduplication values and idempotency keys that a stream recorded last, in its tail (PROTOCOL R17).
 * Two lists have one element for each entry, oldest first: `vh` the hash, which a condition can look for, and `vd` the
 * details. A spill moves the oldest entries to other items.
 */
import { createHash } from 'node:crypto';
import { corruptError } from '../../../ports/store-error.ts';
import { asBytes, listOf, numberOf } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';

export const HASH_BYTES = 12;
export const TIME_BYTES = 6;
const EXTRA_BYTES = 4;

export interface Journal {
  /** The number of entries that were ever spilled, which is the position of the first one here. */
  readonly base: number;
  readonly hashes: readonly Uint8Array[];
  readonly details: readonly Uint8Array[];
  /** The newest value that an older layout recorded. Undefined until the journal gets its first value. */
  readonly legacyThrough: number | undefined;
  /** The newest value that was spilled to the ring item. */
  readonly ringThrough: number;
  /** The newest value that was spilled to an item of its own. Undefined until a value or key gets one. */
  readonly itemsThrough: number | undefined;
}

export interface RecordedEntry {
  readonly hash: Uint8Array;
  /** A value's sequence number. Zero for a key, which has no place in the count. */
  readonly number: number;
  readonly expiresMs: number;
  /** Of the message that a key names. */
  readonly digest?: number | undefined;
}

export interface JournalEntry extends RecordedEntry {
  readonly position: number;
}

/** The last bit tells a key from a value, so that the two never match. */
export function entryHash(kind: 'key' | 'value', text: string): Uint8Array {
  const hash = createHash('sha256').update(text).digest().subarray(0, HASH_BYTES);
  const last = HASH_BYTES - 1;
  hash[last] = (hash.readUInt8(last) & 0xfe) | (kind === 'key' ? 1 : 0);
  return hash;
}

export function isKeyHash(hash: Uint8Array): boolean {
  return ((hash.at(-1) ?? 0) & 1) === 1;
}

/** Identifies a hash in a map or set. */
export function hashText(hash: Uint8Array): string {
  return Buffer.from(hash).toString('base64url');
}

/** Undefined if the stream has never used it. */
export function decodeJournal(tail: Item): Journal | undefined {
  if (tail['vh'] === undefined) return undefined;
  const elementsOf = (name: string) =>
    listOf(tail, name).map((element) => asBytes(element, () => `the list ${name} of a tail`));
  const optional = (name: string) => (tail[name] === undefined ? undefined : numberOf(tail, name));
  return {
    base: numberOf(tail, 'vb'),
    hashes: elementsOf('vh'),
    details: elementsOf('vd'),
    legacyThrough: optional('vl'),
    ringThrough: optional('vr') ?? 0,
    itemsThrough: optional('vi'),
  };
}

/** The position that the next entry gets. */
export function journalEnd(journal: Journal | undefined): number {
  return journal === undefined ? 0 : journal.base + journal.hashes.length;
}

/**
 * `extra` is the digest of a key. For a value, it counts the values just before it that were evicted within their own
 * commit, and have no entry.
 */
export function encodeDetails(expiresMs: number, extra?: number): Uint8Array {
  const details = Buffer.alloc(TIME_BYTES + (extra === undefined ? 0 : EXTRA_BYTES));
  details.writeUIntBE(expiresMs, 0, TIME_BYTES);
  if (extra !== undefined) details.writeUInt32BE(extra, TIME_BYTES);
  return details;
}

/** A commit does not know its numbers in advance, so they are counted back from the tail's total. */
export function journalEntries({
  journal,
  valuesRecorded,
}: {
  readonly journal: Journal | undefined;
  readonly valuesRecorded: number;
}): readonly JournalEntry[] {
  if (journal === undefined) return [];
  const entries: JournalEntry[] = [];
  let number = valuesRecorded;
  for (const [index, hash] of [...journal.hashes.entries()].reverse()) {
    const details = Buffer.from(journal.details[index] ?? []);
    if (details.length < TIME_BYTES) throw corruptError('a journal entry of a tail has no details');
    const expiresMs = details.readUIntBE(0, TIME_BYTES);
    const extra = details.length > TIME_BYTES ? details.readUInt32BE(TIME_BYTES) : undefined;
    const position = journal.base + index;
    if (isKeyHash(hash)) entries.push({ hash, number: 0, expiresMs, position, digest: extra });
    else {
      entries.push({ hash, number, expiresMs, position });
      number -= 1 + (extra ?? 0);
    }
  }
  return entries.reverse();
}
