/**
 * The index and footer of a segment object. The footer locates the index, and the index locates the blocks, which are
 * contiguous after the 'V' 'S' 1 prefix.
 *
 *   index: varint first offset | blocks | crc-32 u32 of all before
 *   block: varint messages | varint logical bytes | varint bytes of the block | varint ms of its first
 *   chunk since the last one before | varint ms from first to last chunk | summary (format/block-summary)
 *   footer: u64 where the index begins | u64 bytes of the object | crc-32 u32 of both | 'V' 'S' 1
 */
import { crc32 } from 'node:zlib';
import { VarintReader, varintBytes, writeVarint } from '../../../wire/varint.ts';
import { asCorrupt, CorruptChunk } from '../corrupt-chunk.ts';
import { type BlockSummary, decodeBlockSummary, encodeBlockSummary } from './block-summary.ts';

export interface SegmentBlock {
  /** Offsets [base, end). */
  readonly base: number;
  readonly end: number;
  readonly firstTimeMs: number;
  readonly lastTimeMs: number;
  /** Logical bytes of its messages. */
  readonly bytes: number;
  /** Bytes [start, start + size) of the object. */
  readonly start: number;
  readonly size: number;
  readonly summary: BlockSummary;
}

/** Covers offsets [first, end) with at least one block. */
export interface SegmentIndex {
  readonly first: number;
  readonly end: number;
  readonly blocks: readonly SegmentBlock[];
}

/** Memory per entry, excluding its summary. */
const BLOCK_ENTRY_BYTES = 256;

/** The approximate memory size of an index. */
export function indexBytes({ blocks }: SegmentIndex): number {
  return blocks.reduce((sum, { summary }) => {
    const { values, keys, headers } = summary;
    return sum + BLOCK_ENTRY_BYTES + values.length + keys.length + (headers?.length ?? 0);
  }, 0);
}

/** Starts and ends every segment object. */
export const SEGMENT_MAGIC = [0x56, 0x53, 1] as const;
const CRC_BYTES = 4;
const SIZES_BYTES = 2 * 8;
export const SEGMENT_FOOTER_BYTES: number = SIZES_BYTES + CRC_BYTES + SEGMENT_MAGIC.length;
const BLOCKS_START: number = SEGMENT_MAGIC.length;

export function encodeSegmentIndex(index: SegmentIndex): Uint8Array {
  const entries = encodeEntries(index.blocks);
  const crcStart = entries.reduce((sum, { length }) => sum + length, varintBytes(index.first));
  const footerStart = crcStart + CRC_BYTES;
  const target = new Uint8Array(footerStart + SEGMENT_FOOTER_BYTES);
  let position = writeVarint(target, index.first, 0);
  for (const entry of entries) {
    target.set(entry, position);
    position += entry.length;
  }
  const view = new DataView(target.buffer);
  view.setUint32(crcStart, crc32(target.subarray(0, crcStart)), true);

  const indexStart = index.blocks.reduce((sum, { size }) => sum + size, BLOCKS_START);
  view.setBigUint64(footerStart, BigInt(indexStart), true);
  view.setBigUint64(footerStart + 8, BigInt(indexStart + target.length), true);
  const sizesEnd = footerStart + SIZES_BYTES;
  view.setUint32(sizesEnd, crc32(target.subarray(footerStart, sizesEnd)), true);
  target.set(SEGMENT_MAGIC, sizesEnd + CRC_BYTES);
  return target;
}

function encodeEntries(blocks: readonly SegmentBlock[]): readonly Uint8Array[] {
  let beforeMs = 0;
  return blocks.flatMap(({ base, end, bytes, size, firstTimeMs, lastTimeMs, summary }) => {
    const numbers = [end - base, bytes, size, firstTimeMs - beforeMs, lastTimeMs - firstTimeMs];
    beforeMs = lastTimeMs;
    const target = new Uint8Array(numbers.reduce((sum, n) => sum + varintBytes(n), 0));
    numbers.reduce((position, n) => writeVarint(target, n, position), 0);
    return [target, encodeBlockSummary(summary)];
  });
}

/** Takes at least the object's last {@link SEGMENT_FOOTER_BYTES} bytes. `what` names the object in errors. */
export function decodeSegmentFooter(
  lastBytes: Uint8Array,
  what: string,
): { readonly indexStart: number; readonly objectBytes: number } {
  try {
    return readFooter(lastBytes);
  } catch (error) {
    throw asCorrupt(error, `${what}, its footer`);
  }
}

function readFooter(lastBytes: Uint8Array) {
  const start = lastBytes.length - SEGMENT_FOOTER_BYTES;
  if (start < 0) throw new CorruptChunk(`the footer is truncated to ${lastBytes.length} bytes`);
  const footer = lastBytes.subarray(start);
  const magicStart = SIZES_BYTES + CRC_BYTES;
  if (SEGMENT_MAGIC.some((byte, index) => footer[magicStart + index] !== byte)) {
    throw new CorruptChunk(`not a version ${SEGMENT_MAGIC[2]} segment`);
  }
  const view = new DataView(footer.buffer, footer.byteOffset);
  if (view.getUint32(SIZES_BYTES, true) !== crc32(footer.subarray(0, SIZES_BYTES))) {
    throw new CorruptChunk('the checksum does not match');
  }
  const indexStart = Number(view.getBigUint64(0, true));
  const objectBytes = Number(view.getBigUint64(8, true));
  const fits =
    Number.isSafeInteger(objectBytes) &&
    indexStart > BLOCKS_START &&
    indexStart < objectBytes - SEGMENT_FOOTER_BYTES - CRC_BYTES &&
    lastBytes.length <= objectBytes;
  if (!fits) throw new CorruptChunk(`invalid index position ${indexStart} in ${objectBytes} bytes`);
  return { indexStart, objectBytes };
}

/** `bytes` runs from the start of the index to the end of the object. */
export function decodeSegmentIndex(bytes: Uint8Array, what: string): SegmentIndex {
  const { indexStart, objectBytes } = decodeSegmentFooter(bytes, what);
  try {
    if (bytes.length !== objectBytes - indexStart) {
      throw new CorruptChunk(`${bytes.length} bytes, not ${objectBytes - indexStart}`);
    }
    return readIndex(bytes.subarray(0, bytes.length - SEGMENT_FOOTER_BYTES), indexStart);
  } catch (error) {
    throw asCorrupt(error, `${what}, its index`);
  }
}

function readIndex(encoded: Uint8Array, indexStart: number): SegmentIndex {
  const crcStart = encoded.length - CRC_BYTES;
  const crc = new DataView(encoded.buffer, encoded.byteOffset).getUint32(crcStart, true);
  if (crc !== crc32(encoded.subarray(0, crcStart))) {
    throw new CorruptChunk('the checksum does not match');
  }
  const reader = new VarintReader(encoded.subarray(0, crcStart));
  const first = reader.next('first offset');
  const blocks: SegmentBlock[] = [];
  let before: BlockEnd = { end: first, lastTimeMs: 0, start: BLOCKS_START, size: 0 };
  while (reader.position < crcStart) {
    const block = readBlock(reader, before);
    blocks.push(block);
    before = block;
  }
  if (before.start + before.size !== indexStart) {
    throw new CorruptChunk(
      `the blocks end at ${before.start + before.size}, but the index starts at ${indexStart}`,
    );
  }
  return { first, end: before.end, blocks };
}

type BlockEnd = Pick<SegmentBlock, 'end' | 'lastTimeMs' | 'start' | 'size'>;

function readBlock(reader: VarintReader, before: BlockEnd): SegmentBlock {
  const count = reader.next('messages');
  const bytes = reader.next('logical bytes');
  const size = reader.next('bytes of the block');
  const firstTimeMs = before.lastTimeMs + reader.next('first time');
  const lastTimeMs = firstTimeMs + reader.next('last time');
  const end = before.end + count;
  if (count === 0 || !Number.isSafeInteger(end) || !Number.isSafeInteger(lastTimeMs)) {
    throw new CorruptChunk(
      `invalid block entry: ${count} messages at offset ${before.end}, last timestamp ${lastTimeMs}`,
    );
  }
  const summary = decodeBlockSummary(reader);
  const start = before.start + before.size;
  return { base: before.end, end, firstTimeMs, lastTimeMs, bytes, start, size, summary };
}
