/**
 * Reads packed pieces: first the index, then the required blocks, with one ranged GET per run of
 * adjacent uncached blocks. Indexes and blocks are immutable and cached.
 */

import { LRUCache } from 'lru-cache';
import { offset, type StreamId } from '../../../core/log/ids.ts';
import type { BlockRange, StoredBlock, StoredChunk } from '../../../ports/log-store.ts';
import { corruptError, isCorrupt } from '../../../ports/store-error.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { segmentObjectName } from '../../format/object-key.ts';
import type { BlockFilter } from '../../format/segments/block-filter.ts';
import { publicBlocks, splitBlocks } from '../../format/segments/public-blocks.ts';
import { decodeSegmentBlock } from '../../format/segments/segment-block.ts';
import { isSkipped, rebuildIndex } from '../../format/segments/segment-damage.ts';
import {
  decodeSegmentIndex,
  type SegmentBlock,
  type SegmentIndex,
} from '../../format/segments/segment-index.ts';
import { loadSkipped } from '../read/skipped-ranges.ts';
import type { Objects } from '../shared/objects.ts';
import type { PlacedPiece } from './segment-item.ts';

/** Indexes about 10 GiB of data typically, or 600 MiB at the maximum of 24 KiB per block. */
const INDEX_BYTES_MAX = 16 * 1024 * 1024;
/** Enough for several readers that are a few blocks apart. */
const BLOCK_BYTES_MAX = 32 * 1024 * 1024;
/** Estimated memory overhead. */
const ENTRY_BYTES = 2048;
/** Per request. */
const RANGE_BYTES_MAX = 8 * 1024 * 1024;
/** A prefetched block counts as at least this, which bounds the requests and the decoded size of tiny messages. */
const PREFETCHED_BYTES_MIN = 128 * 1024;

export interface PieceRange {
  /** Within the piece. */
  readonly from: number;
  readonly end: number;
  /** Stop after this many logical bytes from `from`, but return at least one block. */
  readonly bytesMax: number;
  readonly filter?: BlockFilter | undefined;
}

export interface PieceChunks {
  readonly chunks: readonly StoredChunk[];
  /** Every matching message below this offset is in `chunks`. */
  readonly end: number;
}

type Loading<Value> = Promise<Value | undefined>;
type Blocks = readonly (readonly StoredChunk[])[];

interface NamedPiece {
  readonly streamId: StreamId;
  readonly name: string;
  readonly piece: PlacedPiece;
}

export class SegmentReader {
  readonly #objects: Objects;
  readonly #indexes: SharedReads<SegmentIndex>;
  readonly #blocks: SharedReads<readonly StoredChunk[]>;

  constructor(objects: Objects, memoryShare = 1) {
    this.#objects = objects;
    this.#indexes = new SharedReads(INDEX_BYTES_MAX * memoryShare);
    this.#blocks = new SharedReads(BLOCK_BYTES_MAX * memoryShare);
  }

  /** Returns undefined if the object is missing. */
  async index(streamId: StreamId, piece: PlacedPiece): Promise<SegmentIndex | undefined> {
    return await this.#index(named(streamId, piece));
  }

  /** Returns whole blocks, or undefined if the object is missing. */
  async read(
    streamId: StreamId,
    piece: PlacedPiece,
    range: PieceRange,
  ): Promise<PieceChunks | undefined> {
    const of = named(streamId, piece);
    const index = await this.#index(of);
    if (index === undefined) return undefined;
    const { needed, end } = neededBlocks(index, range);
    const blocks = await this.#load(of, needed);
    return blocks && { chunks: blocks.flat(), end };
  }

  /**
   * Starts to cache the blocks that {@link read} needs, and waits only for the index. Returns how much of `bytesMax`
   * they take, or undefined if the object is missing.
   */
  async prefetch(
    streamId: StreamId,
    piece: PlacedPiece,
    range: PieceRange,
  ): Promise<number | undefined> {
    const of = named(streamId, piece);
    const index = await this.#index(of);
    if (index === undefined) return undefined;
    const { needed, bytes } = neededBlocks(index, range, PREFETCHED_BYTES_MIN);
    // Failures are not cached, so the read that needs a block reports them.
    this.#load(of, needed).catch(() => {});
    return bytes;
  }

  /** One uncached ranged GET. Returns none if the object is missing. */
  async storedBlocks(piece: PlacedPiece, range: BlockRange): Promise<readonly StoredBlock[]> {
    const of = named(range.streamId, piece);
    const index = await this.#index(of);
    const run = index && publicBlocks(index, range);
    if (run === undefined) return [];
    range.onSelected?.(offset(run.next));
    const stored = await this.#objects.getRange(of.name, { start: run.start, end: run.end });
    return stored ? checked(() => splitBlocks(run, stored, `object ${of.name}`)) : [];
  }

  #index(of: NamedPiece): Loading<SegmentIndex> {
    const { bytes, indexStart } = of.piece;
    return this.#indexes.read(of.name, 2 * (bytes - indexStart) + ENTRY_BYTES, () =>
      this.#readIndex(of).catch((error) => this.#rebuildIndex(of, error)),
    );
  }

  /** Rethrows the error unless it is damage that an operator has skipped. */
  async #rebuildIndex(
    { streamId, name, piece }: NamedPiece,
    error: unknown,
  ): Loading<SegmentIndex> {
    const { base: first, end } = piece;
    if (!isCorrupt(error)) throw error;
    if (!isSkipped({ first, end: first }, await loadSkipped(this.#objects, streamId))) throw error;
    const stored = await this.#objects.get(name);
    return stored && rebuildIndex(stored, { first, end });
  }

  async #readIndex({ name, piece }: NamedPiece): Loading<SegmentIndex> {
    const { indexStart: start, bytes: end, base, end: last } = piece;
    const encoded = await this.#objects.getRange(name, { start, end });
    if (encoded === undefined) return undefined;
    const index = checked(() => decodeSegmentIndex(encoded, `object ${name}`));
    if (index.first === base && index.end === last) return index;
    throw corruptError(
      `object ${name} holds [${index.first}, ${index.end}), not [${base}, ${last})`,
    );
  }

  async #load(of: NamedPiece, blocks: readonly SegmentBlock[]): Promise<Blocks | undefined> {
    const loads = blocks.map((block) => this.#blocks.cached(keyOf(of, block)));
    for (let at = 0; at < blocks.length;) {
      const stretch = uncachedFrom(blocks, loads, at);
      this.#request(of, stretch).forEach((loading, index) => {
        loads[at + index] = loading;
      });
      at += Math.max(stretch.length, 1);
    }
    const loaded = await Promise.all(loads);
    const present = loaded.filter((chunks) => chunks !== undefined);
    return present.length === blocks.length ? present : undefined;
  }

  #request(of: NamedPiece, stretch: readonly SegmentBlock[]) {
    const [first, last] = [stretch[0], stretch.at(-1)];
    if (first === undefined || last === undefined) return [];
    const range = { start: first.start, end: last.start + last.size };
    const bytes = this.#objects.getRange(of.name, range);
    return stretch.map((block) => {
      const size = Math.max(block.bytes, block.size) + ENTRY_BYTES;
      const read = async () =>
        decodeBlock(await bytes, { of, block, at: block.start - first.start });
      return this.#blocks.read(keyOf(of, block), size, read);
    });
  }
}

function named(streamId: StreamId, piece: PlacedPiece): NamedPiece {
  const { base: first, end, ulid } = piece;
  return { streamId, name: segmentObjectName({ streamId, first, end, ulid }), piece };
}

function keyOf({ name }: NamedPiece, { base }: SegmentBlock): string {
  return `${name} ${base}`;
}

function neededBlocks({ blocks }: SegmentIndex, range: PieceRange, blockBytesMin = 0) {
  const { from, end, bytesMax, filter } = range;
  const needed: SegmentBlock[] = [];
  let [bytes, reached] = [0, from];
  for (const block of blocks) {
    if (block.end <= from) continue;
    if (block.base >= end || (needed.length > 0 && bytes >= bytesMax)) break;
    reached = block.end;
    if (filter?.(block.summary) === false) continue;
    // Prorate a partial first block by message count.
    const share = (block.end - Math.max(block.base, from)) / (block.end - block.base);
    bytes += Math.max(block.bytes * share, blockBytesMin);
    needed.push(block);
  }
  return { needed, bytes, end: reached };
}

function uncachedFrom(
  blocks: readonly SegmentBlock[],
  loads: readonly unknown[],
  at: number,
): readonly SegmentBlock[] {
  const stretch: SegmentBlock[] = [];
  let bytes = 0;
  for (let next = at; next < blocks.length && loads[next] === undefined; next++) {
    const block = blocks[next];
    if (block === undefined || (bytes > 0 && bytes + block.size > RANGE_BYTES_MAX)) break;
    const before = stretch.at(-1);
    // A skipped block ends the request.
    if (before !== undefined && block.start !== before.start + before.size) break;
    bytes += block.size;
    stretch.push(block);
  }
  return stretch;
}

interface PlacedBlock {
  readonly of: NamedPiece;
  readonly block: SegmentBlock;
  /** The block's position in the fetched bytes. */
  readonly at: number;
}

function decodeBlock(
  bytes: Uint8Array | undefined,
  { of: { name }, block, at }: PlacedBlock,
): readonly StoredChunk[] | undefined {
  if (bytes === undefined) return undefined;
  // Copy, because a view would retain the whole response.
  const own = block.size === bytes.length ? bytes : bytes.slice(at, at + block.size);
  const chunks = checked(() => decodeSegmentBlock(own, block, `object ${name}`));
  return chunks.map((chunk) => ({ ...chunk, base: offset(chunk.base) }));
}

function checked<Value>(decode: () => Value): Value {
  try {
    return decode();
  } catch (cause) {
    if (!(cause instanceof CorruptChunk)) throw cause;
    throw corruptError(cause.message, cause);
  }
}

/** An LRU cache for immutable data. Concurrent reads share one load; failures and misses are not cached. */
export class SharedReads<Value> {
  readonly #recent: LRUCache<string, { readonly loading: Loading<Value> }>;

  constructor(bytesMax: number) {
    const maxSize = Math.ceil(bytesMax);
    this.#recent = new LRUCache({ maxSize, maxEntrySize: maxSize });
  }

  cached(key: string): Loading<Value> | undefined {
    return this.#recent.get(key)?.loading;
  }

  read(key: string, size: number, load: () => Loading<Value>): Loading<Value> {
    const cached = this.cached(key);
    if (cached !== undefined) return cached;
    const entry = { loading: load() };
    const evictIfMissing = (value?: Value) => {
      if (value === undefined && this.#recent.peek(key) === entry) this.#recent.delete(key);
    };
    entry.loading.then(evictIfMissing, () => evictIfMissing());
    this.#recent.set(key, entry, { size });
    return entry.loading;
  }
}
