/**
 * The deduplication values stored in the tail (PROTOCOL R17), oldest first and consecutively
 * numbered. An entry is 10 bytes of hash and 6 bytes of expiry time, or all zeros if the value has
 * its own item.
 */
import { createHash } from 'node:crypto';
import type { RecordedValue } from '../../../core/log/deduplication.ts';

const HASH_BYTES = 10;
const ENTRY_BYTES = 16;
/** 132 bits in base64url. */
const KEY_CHARACTERS = 22;

export interface ValueRing {
  readonly bytes: Uint8Array;
  /** The sequence number of the last entry, or zero. */
  readonly number: number;
}

export const NO_BYTES = new Uint8Array(0);

export interface ValueHash {
  readonly bytes: Uint8Array;
  /** The sort key of the value's item. */
  readonly key: string;
}

export function valueHash(value: string): ValueHash {
  const digest = createHash('sha256').update(value).digest();
  return {
    bytes: digest.subarray(0, HASH_BYTES),
    key: digest.toString('base64url').slice(0, KEY_CHARACTERS),
  };
}

type FoundValue = Pick<RecordedValue, 'number' | 'expiresMs'>;

/** The newer of the value's entry in the ring and its item. */
export function findLegacyValue(
  ring: ValueRing,
  items: ReadonlyMap<string, FoundValue>,
  value: string,
): FoundValue | undefined {
  const hash = valueHash(value);
  const inRing = findInRing(ring, hash);
  const item = items.get(hash.key);
  if (inRing === undefined || item === undefined) return inRing ?? item;
  return inRing.number > item.number ? inRing : item;
}

/** Returns the newest match. */
function findInRing({ bytes, number }: ValueRing, hash: ValueHash): FoundValue | undefined {
  const ring = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const last = ring.length - ENTRY_BYTES;
  for (let at = last; at >= 0; at -= ENTRY_BYTES) {
    if (ring.compare(hash.bytes, 0, HASH_BYTES, at, at + HASH_BYTES) !== 0) continue;
    const expiresMs = ring.readUIntBE(at + HASH_BYTES, ENTRY_BYTES - HASH_BYTES);
    return { number: number - (last - at) / ENTRY_BYTES, expiresMs };
  }
  return undefined;
}
