/**
 * Builds a segment object incrementally, keeping one block in memory. Chunks retain their boundaries and timestamps, so
 * packing is invisible to readers.
 *
 *   'V' 0x56 | 'S' 0x53 | version 0x01 | blocks (wire/block) | index, footer (format/segment-index)
 */
import { assert } from '../../../core/assert.ts';
import { BlockBuilder } from './block-builder.ts';
import type { SegmentChunk } from './segment-block.ts';
import { encodeSegmentIndex, SEGMENT_MAGIC, type SegmentBlock } from './segment-index.ts';

/** The default target for a block's size. Reading one message decodes its whole block. */
const BLOCK_RECORD_BYTES = 1024 * 1024;
/** Lets four chunks just above 256 KiB share a block. Only a single-chunk block may exceed it. */
const BLOCK_RECORD_BYTES_MAX = 1.25 * BLOCK_RECORD_BYTES;
/** With tiny chunks, the table would otherwise outgrow the records. */
const BLOCK_CHUNKS_MAX = 8192;

const NOTHING = new Uint8Array(0);

export class SegmentBuilder {
  readonly #first: number;
  readonly #blockBytes: number;
  readonly #pending: BlockBuilder;
  readonly #blocks: SegmentBlock[] = [];
  #timeMs = 0;
  #encodedBytes = 0;

  /** `first` is the offset of the first message. */
  constructor(first: number, blockBytes: number = BLOCK_RECORD_BYTES) {
    this.#blockBytes = blockBytes;
    this.#first = first;
    this.#pending = new BlockBuilder(first);
  }

  /** Bytes emitted so far, excluding the open block. */
  get encodedBytes(): number {
    return this.#encodedBytes;
  }

  /** The offset after the last message added. */
  get end(): number {
    return this.#pending.filling.end;
  }

  /** Whether a message in a closed block has a key. */
  get hasKeys(): boolean {
    return this.#blocks.some(({ summary }) => summary.keys.length > 0);
  }

  /** Returns the bytes to append to the object, which are empty until a block closes. */
  add(chunk: SegmentChunk): Uint8Array {
    const { count, timeMs, records } = chunk;
    assert(count > 0, () => `a chunk must have at least one message, not ${count}`);
    assert(
      timeMs >= this.#timeMs,
      () => `chunk timestamp ${timeMs} is below the previous timestamp ${this.#timeMs}`,
    );
    this.#timeMs = timeMs;
    const before = this.#hasCapacityFor(records.length) ? NOTHING : this.#closeBlock();
    this.#pending.add(chunk);
    const isComplete = this.#pending.filling.recordBytes >= this.#blockBytes;
    return isComplete ? joined(before, this.#closeBlock()) : before;
  }

  /** Returns the object's remaining bytes: the last block, index and footer. */
  finish(): { readonly rest: Uint8Array; readonly indexStart: number; readonly bytes: number } {
    const block = this.#closeBlock();
    assert(this.#blocks.length > 0, 'a segment must have at least one message');
    const indexStart = this.#encodedBytes;
    const index = { first: this.#first, end: this.end, blocks: this.#blocks };
    const ending = encodeSegmentIndex(index);
    return { rest: joined(block, ending), indexStart, bytes: indexStart + ending.length };
  }

  #hasCapacityFor(recordBytes: number): boolean {
    const { chunkCount, recordBytes: before } = this.#pending.filling;
    return chunkCount < BLOCK_CHUNKS_MAX && before + recordBytes <= BLOCK_RECORD_BYTES_MAX;
  }

  #closeBlock(): Uint8Array {
    if (this.#pending.filling.chunkCount === 0) return NOTHING;
    const { encoded, block } = this.#pending.close();
    const prefix = this.#blocks.length === 0 ? Uint8Array.of(...SEGMENT_MAGIC) : NOTHING;
    this.#blocks.push({ ...block, start: this.#encodedBytes + prefix.length });
    this.#encodedBytes += prefix.length + encoded.length;
    return joined(prefix, encoded);
  }
}

function joined(before: Uint8Array, after: Uint8Array): Uint8Array {
  if (before.length === 0) return after;
  if (after.length === 0) return before;
  const target = new Uint8Array(before.length + after.length);
  target.set(before);
  target.set(after, before.length);
  return target;
}
