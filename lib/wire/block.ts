/**
 * A block: consecutive chunks, compressed together. Segments store blocks, and reads can send them (SPEC LR10).
 *
 *   flags u8 (1: compressed) | varint base offset | varint chunks | varint bytes of the records
 *   | varint bytes of the table | varint bytes of the payload | crc-32 u32 of all the rest | payload
 *   payload: records | table; as one zstd frame when that saves an eighth
 *   table, per chunk: varint 2 * count + 1 if its JSON was parsed | varint ms since the chunk before
 *   | varint bytes of its records | varint logical bytes; the first ms count from 1970
 */
import { Malformed, VarintReader } from './varint.ts';
import { decompress } from './zstd.ts';

export const BLOCK_COMPRESSED = 1;
export const BLOCK_CRC_BYTES = 4;

export interface Block {
  readonly isCompressed: boolean;
  readonly base: number;
  readonly chunkCount: number;
  readonly recordBytes: number;
  readonly tableBytes: number;
  /** The position of the checksum, which this module does not verify. */
  readonly headerEnd: number;
  readonly payload: Uint8Array;
}

/** Offsets [base, base + count). */
export interface BlockChunk {
  readonly base: number;
  readonly count: number;
  readonly timeMs: number;
  readonly records: Uint8Array;
  readonly bytes: number;
  readonly jsonChecked: boolean;
}

/** Reads the header without decompressing. Throws {@link Malformed}. */
export function parseBlock(bytes: Uint8Array): Block {
  const reader = new VarintReader(bytes);
  const flags = reader.byte('flags');
  if ((flags & ~BLOCK_COMPRESSED) !== 0) throw new Malformed(`unknown flags ${flags}`);
  const base = reader.next('base');
  const chunkCount = reader.next('chunks');
  const recordBytes = reader.next('bytes of the records');
  const tableBytes = reader.next('bytes of the table');
  const payloadBytes = reader.next('bytes of the payload');
  const headerEnd = reader.position;
  reader.skip(BLOCK_CRC_BYTES, 'checksum');
  const payload = reader.take(payloadBytes, 'payload');
  if (reader.position !== bytes.length) {
    throw new Malformed(
      `trailing bytes: the block ends at byte ${reader.position} of ${bytes.length}`,
    );
  }
  const isCompressed = (flags & BLOCK_COMPRESSED) !== 0;
  return { isCompressed, base, chunkCount, recordBytes, tableBytes, headerEnd, payload };
}

/** Throws {@link Malformed}. */
export function blockChunks(block: Block): readonly BlockChunk[] {
  const { isCompressed, base, chunkCount, recordBytes, tableBytes, payload } = block;
  const plainBytes = recordBytes + tableBytes;
  const plain = isCompressed ? decompress(payload, plainBytes) : payload;
  if (plain.length !== plainBytes) {
    throw new Malformed(`${plain.length} bytes of records and table, not ${plainBytes}`);
  }
  const records = new VarintReader(plain.subarray(0, recordBytes));
  const table = new VarintReader(plain.subarray(recordBytes));
  const chunks: BlockChunk[] = [];
  let before = { base, count: 0, timeMs: 0 };
  while (chunks.length < chunkCount) {
    const chunk = readChunk(table, records, before);
    chunks.push(chunk);
    before = chunk;
  }
  if (table.position !== tableBytes || records.position !== recordBytes) {
    throw new Malformed('the chunk table does not match the records');
  }
  return chunks;
}

function readChunk(
  table: VarintReader,
  records: VarintReader,
  before: Pick<BlockChunk, 'base' | 'count' | 'timeMs'>,
): BlockChunk {
  const countAndMark = table.next('count');
  const count = Math.floor(countAndMark / 2);
  if (count === 0) throw new Malformed('a chunk has no messages');
  const timeMs = before.timeMs + table.next('time');
  return {
    base: before.base + before.count,
    count,
    timeMs,
    records: records.take(table.next('bytes of its records'), 'records'),
    bytes: table.next('logical bytes'),
    jsonChecked: countAndMark % 2 === 1,
  };
}
