/**
 * A key index maps the hashes of keys to the blocks of consecutive pieces. Its entries are in 2,048 buckets, each in
 * offset order, so indexes merge by concatenation. Numbers are little-endian.
 *
 *   object: buckets | head
 *   entry: u24 hash without the 11 low bits, which select the bucket | u48 the block's base | u32 its start | u24 its size
 *   head: 'V' 'K' 1 | u48 first offset | per bucket: u32 end, u32 crc-32 | pieces | crc-32 u32 of all before
 *   piece: u8 1 if its keys are indexed | u8 length | piece ref
 */
import { crc32 } from 'node:zlib';
import { assert } from '../../../core/assert.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { asCorrupt, CorruptChunk } from '../corrupt-chunk.ts';
import { decodePieceRef, encodePieceRef, type PieceRef } from './piece-ref.ts';
import type { SegmentBlock } from './segment-index.ts';

const MAGIC = Uint8Array.of(0x56, 0x4b, 1);
const BUCKET_BITS = 11;
const BUCKETS = 2 ** BUCKET_BITS;
const ENTRY_BYTES = 16;
const OFFSET_BYTES = 6;
const CRC_BYTES = 4;
const DIRECTORY_ROW_BYTES = 8;
const DIRECTORY_START = MAGIC.length + OFFSET_BYTES;
const PIECES_START = DIRECTORY_START + BUCKETS * DIRECTORY_ROW_BYTES;

export type BlockPlace = Pick<SegmentBlock, 'base' | 'start' | 'size'>;

export interface IndexedPiece extends PieceRef {
  /** Offsets [base, end). */
  readonly base: number;
  readonly end: number;
  /** False if the piece could not be read. Any key may be in it. */
  readonly isIndexed: boolean;
}

export interface KeyIndex {
  /** Contiguous, and at least one. */
  readonly pieces: readonly IndexedPiece[];
  readonly buckets: readonly Uint8Array[];
}

export interface KeyIndexHead {
  readonly pieces: readonly IndexedPiece[];
  readonly directory: Buffer;
}

/** Bytes [start, end) of the object. */
export interface BucketPlace {
  readonly start: number;
  readonly end: number;
  readonly crc: number;
}

export function hashOfKey(key: Uint8Array): number {
  return crc32(key);
}

export function fitsEntry({ start, size }: BlockPlace): boolean {
  return start < 2 ** 32 && size < 2 ** 24;
}

export class KeyIndexBuilder {
  readonly #buckets: Buffer[] = Array.from({ length: BUCKETS }, () => Buffer.alloc(0));
  readonly #lengths = new Uint32Array(BUCKETS);

  /** Blocks must be added in offset order. */
  add({ base, start, size }: BlockPlace, hashes: ReadonlySet<number>): void {
    for (const hash of hashes) {
      const entry = this.#newEntry(hash % BUCKETS);
      entry.writeUIntLE(hash >>> BUCKET_BITS, 0, 3);
      entry.writeUIntLE(base, 3, OFFSET_BYTES);
      entry.writeUInt32LE(start, 9);
      entry.writeUIntLE(size, 13, 3);
    }
  }

  finish(pieces: readonly IndexedPiece[]): KeyIndex {
    const buckets = this.#buckets.map((bucket, at) => bucket.subarray(0, this.#lengths[at]));
    return { pieces, buckets };
  }

  #newEntry(at: number): Buffer {
    const length = this.#lengths[at] ?? 0;
    let bucket = this.#buckets[at] ?? Buffer.alloc(0);
    if (length === bucket.length) {
      bucket = Buffer.concat([bucket], 2 * length + ENTRY_BYTES);
      this.#buckets[at] = bucket;
    }
    this.#lengths[at] = length + ENTRY_BYTES;
    return bucket.subarray(length, length + ENTRY_BYTES);
  }
}

/** Merges consecutive indexes into one object. Its head takes the bytes from `indexStart` on. */
export function encodeKeyIndex(indexes: readonly KeyIndex[]): {
  readonly bytes: Uint8Array;
  readonly indexStart: number;
} {
  const directory = Buffer.alloc(BUCKETS * DIRECTORY_ROW_BYTES);
  const parts: Uint8Array[] = [];
  let end = 0;
  for (let at = 0; at < BUCKETS; at++) {
    let crc = 0;
    for (const { buckets } of indexes) {
      const bucket = buckets[at];
      if (bucket === undefined || bucket.length === 0) continue;
      parts.push(bucket);
      end += bucket.length;
      crc = crc32(bucket, crc);
    }
    directory.writeUInt32LE(end, at * DIRECTORY_ROW_BYTES);
    directory.writeUInt32LE(crc, at * DIRECTORY_ROW_BYTES + 4);
  }
  parts.push(encodeHead({ pieces: indexes.flatMap(({ pieces }) => pieces), directory }));
  return { bytes: Buffer.concat(parts), indexStart: end };
}

function encodeHead({ pieces, directory }: KeyIndexHead): Uint8Array {
  const listed = pieces.flatMap((piece, at) => {
    const expected = pieces[at - 1]?.end ?? piece.base;
    assert(piece.base === expected, () => `a key index has no piece at offset ${expected}`);
    const ref = encodePieceRef(piece);
    return [Uint8Array.of(piece.isIndexed ? 1 : 0, ref.length), ref];
  });
  const first = Buffer.alloc(OFFSET_BYTES);
  first.writeUIntLE(pieces[0]?.base ?? 0, 0, OFFSET_BYTES);
  const head = Buffer.concat([MAGIC, first, directory, ...listed, Buffer.alloc(CRC_BYTES)]);
  head.writeUInt32LE(crc32(head.subarray(0, -CRC_BYTES)), head.length - CRC_BYTES);
  return head;
}

type OffsetSpan = Pick<IndexedPiece, 'base' | 'end'>;

/** Throws {@link CorruptChunk} if the head is damaged or covers other offsets. */
export function decodeKeyIndexHead(bytes: Uint8Array, { base, end }: OffsetSpan): KeyIndexHead {
  try {
    const stored = bufferOf(bytes);
    const head = stored.subarray(0, -CRC_BYTES);
    verify(head, stored.readUInt32LE(head.length));
    if (!head.subarray(0, MAGIC.length).equals(MAGIC)) throw new CorruptChunk('unknown version');
    const first = head.readUIntLE(MAGIC.length, OFFSET_BYTES);
    const pieces = decodePieces(head.subarray(PIECES_START), first);
    if (first !== base || pieces.at(-1)?.end !== end)
      throw new CorruptChunk('it covers other offsets');
    return { pieces, directory: head.subarray(DIRECTORY_START, PIECES_START) };
  } catch (error) {
    throw asCorrupt(error, `the key index of [${base}, ${end})`);
  }
}

function decodePieces(bytes: Uint8Array, first: number): readonly IndexedPiece[] {
  const pieces: IndexedPiece[] = [];
  const reader = new VarintReader(bytes);
  while (reader.position < bytes.length) {
    const isIndexed = reader.byte('flags') === 1;
    const ref = decodePieceRef(reader.take(reader.byte('length'), 'piece ref'), 'a piece ref');
    const base = pieces.at(-1)?.end ?? first;
    pieces.push({ ...ref, base, end: base + ref.count, isIndexed });
  }
  return pieces;
}

/** Verifies the whole object. The buckets are views of it. */
export function decodeKeyIndex(
  bytes: Uint8Array,
  listed: OffsetSpan & Pick<PieceRef, 'indexStart'>,
): KeyIndex {
  const head = decodeKeyIndexHead(bytes.subarray(listed.indexStart), listed);
  const buckets = Array.from({ length: BUCKETS }, (_, at) => {
    const { start, end, crc } = bucketOf(head, at);
    const bucket = bytes.subarray(start, end);
    verify(bucket, crc);
    return bucket;
  });
  return { pieces: head.pieces, buckets };
}

export function bucketOf({ directory }: KeyIndexHead, hash: number): BucketPlace {
  const row = (hash % BUCKETS) * DIRECTORY_ROW_BYTES;
  return {
    start: row === 0 ? 0 : directory.readUInt32LE(row - DIRECTORY_ROW_BYTES),
    end: directory.readUInt32LE(row),
    crc: directory.readUInt32LE(row + 4),
  };
}

/** The blocks with a key of this hash, in offset order. Throws {@link CorruptChunk} if the bucket is damaged. */
export function placesIn(
  bytes: Uint8Array,
  { crc }: BucketPlace,
  hash: number,
): readonly BlockPlace[] {
  verify(bytes, crc);
  const bucket = bufferOf(bytes);
  const places: BlockPlace[] = [];
  for (let at = 0; at < bucket.length; at += ENTRY_BYTES) {
    if (bucket.readUIntLE(at, 3) !== hash >>> BUCKET_BITS) continue;
    places.push({
      base: bucket.readUIntLE(at + 3, OFFSET_BYTES),
      start: bucket.readUInt32LE(at + 9),
      size: bucket.readUIntLE(at + 13, 3),
    });
  }
  return places;
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

function verify(bytes: Uint8Array, crc: number): void {
  if (crc32(bytes) !== crc) throw new CorruptChunk('the checksum of a key index does not match');
}
