/**
 * A ref points from a stream's tail or index to one chunk object. Every commit rewrites all refs in the tail, so they
 * are small: typically 22 bytes, at most 27.
 *
 *   ulid 16 bytes | varint 2 * count + 1 if it opens a segment | varint logical bytes
 *   | varint zigzag of (time - time of the ulid) in ms | [0x01 if express]
 *
 * The time is that of the object's last request. Readers compute message timestamps as a running maximum (SPEC O18).
 */
import { VarintReader, varintBytes, writeVarint } from '../wire/varint.ts';
import { asCorrupt, CorruptChunk } from './corrupt-chunk.ts';
import { ULID_BYTES, type Ulid, ulidOf, ulidTimeMs } from './ulid.ts';

export interface TailRef {
  readonly ulid: Ulid;
  readonly count: number;
  /** Logical bytes of its messages. */
  readonly bytes: number;
  readonly timeMs: number;
  readonly opensSegment: boolean;
  /** The object was written to the table, and moves to a bundle later (PROTOCOL R26). */
  readonly isExpress?: boolean;
}

const EXPRESS = 1;

export function encodeTailRef({
  ulid,
  count,
  bytes,
  timeMs,
  opensSegment,
  isExpress,
}: TailRef): Uint8Array {
  const numbers = [2 * count + (opensSegment ? 1 : 0), bytes, zigzag(timeMs - ulidTimeMs(ulid))];
  if (isExpress) numbers.push(EXPRESS);
  const target = new Uint8Array(numbers.reduce((sum, n) => sum + varintBytes(n), ULID_BYTES));
  target.set(ulid);
  numbers.reduce((position, n) => writeVarint(target, n, position), ULID_BYTES);
  return target;
}

/** `label` names the ref in the {@link CorruptChunk} that is thrown on any damage. */
export function decodeTailRef(encoded: Uint8Array, label: string): TailRef {
  try {
    const reader = new VarintReader(encoded);
    const ulid = ulidOf(reader.take(ULID_BYTES, 'ulid'));
    const countAndMark = reader.next('count');
    const bytes = reader.next('bytes');
    const timeMs = ulidTimeMs(ulid) + unzigzag(reader.next('time'));
    const isExpress = encoded[reader.position] === EXPRESS;
    if (reader.position + Number(isExpress) !== encoded.length)
      throw new CorruptChunk('trailing bytes after the ref');
    const count = Math.floor(countAndMark / 2);
    return {
      ulid,
      count,
      bytes,
      timeMs,
      opensSegment: countAndMark % 2 === 1,
      ...(isExpress && { isExpress }),
    };
  } catch (error) {
    throw asCorrupt(error, label);
  }
}

function zigzag(n: number): number {
  return n < 0 ? -2 * n - 1 : 2 * n;
}

function unzigzag(n: number): number {
  return n % 2 === 1 ? -(n + 1) / 2 : n / 2;
}
