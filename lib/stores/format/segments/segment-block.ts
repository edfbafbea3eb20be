/** Encodes and verifies the blocks of a segment object. wire/block has their layout. */
import { crc32 } from 'node:zlib';
import {
  BLOCK_COMPRESSED,
  BLOCK_CRC_BYTES,
  type Block,
  blockChunks,
  parseBlock,
} from '../../../wire/block.ts';
import { varintBytes, writeVarint } from '../../../wire/varint.ts';
import type { ChunkContent } from '../chunk.ts';
import { asCorrupt, CorruptChunk } from '../corrupt-chunk.ts';
import { compressRecords } from '../record-compression.ts';
import type { SegmentBlock } from './segment-index.ts';

/** Timestamps must not decrease from chunk to chunk. */
export interface SegmentChunk extends ChunkContent {
  readonly timeMs: number;
}

/** Offsets [base, base + count). */
export interface SegmentBlockChunk extends SegmentChunk {
  readonly base: number;
}

export interface PlainBlock {
  readonly base: number;
  readonly chunkCount: number;
  readonly recordBytes: number;
  /** The records followed by the table. */
  readonly plain: Uint8Array;
}

/** The chunk's four table values, with its time relative to `beforeMs`. */
export function tableRow(chunk: SegmentChunk, beforeMs: number): readonly number[] {
  const { count, jsonChecked, timeMs, records, bytes } = chunk;
  return [2 * count + (jsonChecked ? 1 : 0), timeMs - beforeMs, records.length, bytes];
}

export function encodeSegmentBlock(block: PlainBlock): Uint8Array {
  const { base, chunkCount, recordBytes, plain } = block;
  const compressed = compressRecords(plain);
  const payload = compressed ?? plain;
  const numbers = [base, chunkCount, recordBytes, plain.length - recordBytes, payload.length];
  const headerEnd = numbers.reduce((sum, n) => sum + varintBytes(n), 1);

  const target = new Uint8Array(headerEnd + BLOCK_CRC_BYTES + payload.length);
  target[0] = compressed ? BLOCK_COMPRESSED : 0;
  numbers.reduce((position, n) => writeVarint(target, n, position), 1);
  target.set(payload, headerEnd + BLOCK_CRC_BYTES);
  new DataView(target.buffer).setUint32(headerEnd, checksum(target, headerEnd), true);
  return target;
}

function checksum(block: Uint8Array, headerEnd: number): number {
  return crc32(block.subarray(headerEnd + BLOCK_CRC_BYTES), crc32(block.subarray(0, headerEnd)));
}

/** Throws {@link CorruptChunk}, naming `what`, if the bytes are damaged or do not match the index entry. */
export function decodeSegmentBlock(
  bytes: Uint8Array,
  block: SegmentBlock,
  what: string,
): readonly SegmentBlockChunk[] {
  try {
    const chunks = blockChunks(parseVerified(bytes));
    checkBlock(chunks, block);
    return chunks;
  } catch (error) {
    throw asCorrupt(error, `${what}, block at offset ${block.base}`);
  }
}

/** Like {@link decodeSegmentBlock} for a block of which only the first offset is known. */
export function decodeBlockAt(bytes: Uint8Array, base: number): readonly SegmentBlockChunk[] {
  try {
    const block = parseVerified(bytes);
    if (block.base !== base) throw mismatch();
    return blockChunks(block);
  } catch (error) {
    throw asCorrupt(error, `the block at offset ${base}`);
  }
}

/** Like {@link decodeSegmentBlock} for a block that is passed on without being decompressed. */
export function verifySegmentBlock(bytes: Uint8Array, block: SegmentBlock, what: string): void {
  try {
    if (parseVerified(bytes).base !== block.base) throw mismatch();
  } catch (error) {
    throw asCorrupt(error, `${what}, block at offset ${block.base}`);
  }
}

/** Throws unless the bytes are exactly one block with a matching checksum. */
export function parseVerified(bytes: Uint8Array): Block {
  const block = parseBlock(bytes);
  const expected = new DataView(bytes.buffer, bytes.byteOffset).getUint32(block.headerEnd, true);
  if (expected === checksum(bytes, block.headerEnd)) return block;
  throw new CorruptChunk('the checksum does not match');
}

/** The checksum cannot detect a different valid block of the same size. */
function checkBlock(chunks: readonly SegmentBlockChunk[], block: SegmentBlock): void {
  const [first, last] = [chunks[0], chunks.at(-1)];
  const fits =
    first?.base === block.base &&
    last !== undefined &&
    last.base + last.count === block.end &&
    first.timeMs === block.firstTimeMs &&
    last.timeMs === block.lastTimeMs &&
    chunks.reduce((sum, { bytes }) => sum + bytes, 0) === block.bytes;
  if (!fits) throw mismatch();
}

function mismatch(): CorruptChunk {
  return new CorruptChunk('the block does not match its index entry');
}
