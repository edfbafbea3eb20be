/**
 * Builds the blocks of a segment object. All blocks reuse one buffer, because touching a MiB of fresh memory takes up
 * to 1 ms, against 2 ms to compress it.
 */
import { varintBytes, writeVarint } from '../../../wire/varint.ts';
import { encodeSegmentBlock, type SegmentChunk, tableRow } from './segment-block.ts';
import type { SegmentBlock } from './segment-index.ts';
import { SummaryBuilder } from './summary-builder.ts';

export interface ClosedBlock {
  readonly encoded: Uint8Array;
  /** The block's index entry without its position. */
  readonly block: Omit<SegmentBlock, 'start'>;
}

interface OpenBlock {
  readonly base: number;
  readonly end: number;
  readonly firstTimeMs: number;
  readonly lastTimeMs: number;
  readonly bytes: number;
  readonly chunkCount: number;
  readonly recordBytes: number;
}

export class BlockBuilder {
  #filling: OpenBlock;
  #table: number[] = [];
  #summary = new SummaryBuilder();
  #buffer = new Uint8Array(0);

  constructor(base: number) {
    this.#filling = emptyAt(base);
  }

  get filling(): OpenBlock {
    return this.#filling;
  }

  /** Throws if the records do not match the chunk's count. */
  add(chunk: SegmentChunk): void {
    const before = this.#filling;
    const { count, timeMs, records, bytes } = chunk;
    this.#summary.add(records, count);
    this.#reserve(before.recordBytes + records.length);
    this.#buffer.set(records, before.recordBytes);
    this.#table.push(...tableRow(chunk, before.lastTimeMs));
    this.#filling = {
      base: before.base,
      end: before.end + count,
      firstTimeMs: before.chunkCount === 0 ? timeMs : before.firstTimeMs,
      lastTimeMs: timeMs,
      bytes: before.bytes + bytes,
      chunkCount: before.chunkCount + 1,
      recordBytes: before.recordBytes + records.length,
    };
  }

  /** Finishes the current block, which must not be empty, and starts the next. */
  close(): ClosedBlock {
    const { base, end, firstTimeMs, lastTimeMs, bytes, chunkCount, recordBytes } = this.#filling;
    const plain = this.#withTable(recordBytes);
    const encoded = encodeSegmentBlock({ base, chunkCount, recordBytes, plain });
    const summary = this.#summary.finish();
    const size = encoded.length;
    this.#filling = emptyAt(end);
    this.#table = [];
    this.#summary = new SummaryBuilder();
    return { encoded, block: { base, end, firstTimeMs, lastTimeMs, bytes, size, summary } };
  }

  #withTable(recordBytes: number): Uint8Array {
    this.#reserve(this.#table.reduce((sum, n) => sum + varintBytes(n), recordBytes));
    const end = this.#table.reduce((start, n) => writeVarint(this.#buffer, n, start), recordBytes);
    return this.#buffer.subarray(0, end);
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#buffer.length) return;
    const larger = new Uint8Array(2 * bytes);
    larger.set(this.#buffer);
    this.#buffer = larger;
  }
}

/** `lastTimeMs` starts at 0, so the first chunk's time is absolute. */
function emptyAt(base: number): OpenBlock {
  const none = { firstTimeMs: 0, lastTimeMs: 0, bytes: 0, chunkCount: 0, recordBytes: 0 };
  return { base, end: base, ...none };
}
