/**
 * A ref points from a stream's tail or index to one chunk object. Every commit rewrites all refs in the tail, so they
 * are small: typically 22 bytes, or 25 with a key's tag.
 *
 *   ulid 16 bytes | varint 2 * count + 1 if it opens a segment | varint logical bytes
 *   | varint zigzag of (time - time of the ulid) in ms | [flags: 1 if express, 2 if tagged] | [2 bytes tag]
 *
 * The time is that of the object's last request. Readers compute message timestamps as a running maximum (SPEC O18).
 */
import { crc32 } from 'node:zlib';
import { VarintReader, varintBytes, writeVarint } from '../../wire/varint.ts';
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
  /** If set, all messages have one key, with this tag (PROTOCOL R39). */
  readonly keyTag?: number | undefined;
}

const EXPRESS = 1;
const TAGGED = 2;

export function tagOfKey(key: Uint8Array): number {
  return crc32(key) & 0xffff;
}

export function encodeTailRef({
  ulid,
  count,
  bytes,
  timeMs,
  opensSegment,
  isExpress,
  keyTag,
}: TailRef): Uint8Array {
  const numbers = [2 * count + (opensSegment ? 1 : 0), bytes, zigzag(timeMs - ulidTimeMs(ulid))];
  const flags = (isExpress ? EXPRESS : 0) | (keyTag === undefined ? 0 : TAGGED);
  if (flags !== 0) numbers.push(flags);
  const tag = keyTag === undefined ? [] : [keyTag >> 8, keyTag & 0xff];
  const length = numbers.reduce((sum, n) => sum + varintBytes(n), ULID_BYTES);
  const target = new Uint8Array(length + tag.length);
  target.set(ulid);
  numbers.reduce((position, n) => writeVarint(target, n, position), ULID_BYTES);
  target.set(tag, length);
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
    const following = encoded[reader.position] ?? 0;
    const flags = following > 0 && following <= EXPRESS + TAGGED ? reader.byte('flags') : 0;
    const isExpress = (flags & EXPRESS) !== 0;
    const keyTag = flags & TAGGED ? (reader.byte('tag') << 8) | reader.byte('tag') : undefined;
    if (reader.position !== encoded.length) throw new CorruptChunk('trailing bytes after the ref');
    const count = Math.floor(countAndMark / 2);
    return {
      ulid,
      count,
      bytes,
      timeMs,
      opensSegment: countAndMark % 2 === 1,
      ...(isExpress && { isExpress }),
      ...(keyTag !== undefined && { keyTag }),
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
