/** Reads and verifies the indexes and blocks of packed segment files. Both are immutable and cached. */
import { closeSync, openSync, readFileSync, readSync } from 'node:fs';
import { LRUCache } from 'lru-cache';
import { offset } from '../../../core/log/ids.ts';
import type { ChunkPage } from '../../../ports/chunk-page.ts';
import type { BlockRange, StoredBlock, StoredChunk } from '../../../ports/log-store.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { publicBlocks, splitBlocks } from '../../format/segments/public-blocks.ts';
import { decodeSegmentBlock } from '../../format/segments/segment-block.ts';
import { rebuildIndex } from '../../format/segments/segment-damage.ts';
import {
  decodeSegmentIndex,
  indexBytes,
  type SegmentBlock,
  type SegmentIndex,
} from '../../format/segments/segment-index.ts';
import { PASSED_BYTES_MAX } from '../read/chunk-cache.ts';
import type { StoredPiece } from './piece-table.ts';
import { isMissing, type SegmentFiles } from './segment-files.ts';
import type { SkippedTable } from './skipped-table.ts';

/** Covers about 10 GiB of data at a typical few hundred bytes per block, or 600 MiB at the maximum of 24 KiB. */
const INDEX_BYTES_MAX = 16 * 1024 * 1024;
/** The same size as the chunk cache. */
const BLOCK_BYTES_MAX = 16 * 1024 * 1024;

/** The file's messages were just dropped, or something else has removed it. */
export class MissingPiece extends Error {
  override readonly name = 'MissingPiece';
  readonly piece: StoredPiece;

  constructor(piece: StoredPiece, options: ErrorOptions) {
    super(`no file for messages [${piece.first}, ${piece.end})`, options);
    this.piece = piece;
  }
}

export class PieceReader {
  readonly #files: SegmentFiles;
  readonly #skipped: SkippedTable;
  readonly #indexes = new LRUCache<string, SegmentIndex>({
    maxSize: INDEX_BYTES_MAX,
    sizeCalculation: indexBytes,
  });
  readonly #blocks = new LRUCache<string, readonly StoredChunk[]>({
    maxSize: BLOCK_BYTES_MAX,
    sizeCalculation: recordBytes,
  });
  readonly #passed = new LRUCache<string, readonly StoredChunk[]>({
    maxSize: PASSED_BYTES_MAX,
    sizeCalculation: recordBytes,
  });

  constructor(files: SegmentFiles, skipped: SkippedTable) {
    this.#files = files;
    this.#skipped = skipped;
  }

  /** Returns the block containing an offset. Throws {@link MissingPiece} if the file is gone. */
  blockAt(piece: StoredPiece, at: number): SegmentBlock {
    const { blocks } = this.#index(piece);
    let [low, high] = [0, blocks.length];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if ((blocks[middle]?.end ?? 0) > at) high = middle;
      else low = middle + 1;
    }
    const block = blocks[low];
    if (block !== undefined) return block;
    throw new CorruptChunk(`${this.#files.nameOf(piece)}: no block for offset ${at}`);
  }

  chunks(piece: StoredPiece, block: SegmentBlock, page?: ChunkPage): readonly StoredChunk[] {
    const key = `${piece.stream} ${block.base}`;
    const cached = this.#blocks.get(key) ?? this.#passed.get(key);
    if (cached !== undefined) return cached;
    const bytes = this.#read(piece, block.start, block.size);
    const decoded = decodeSegmentBlock(bytes, block, this.#files.nameOf(piece));
    const chunks = decoded.map((chunk) => ({ ...chunk, base: offset(chunk.base) }));
    (page?.wouldPass(chunks) ? this.#passed : this.#blocks).set(key, chunks);
    return chunks;
  }

  /** Not cached, because they cost only a file read. */
  storedBlocks(piece: StoredPiece, range: BlockRange): readonly StoredBlock[] {
    const run = publicBlocks(this.#index(piece), range);
    if (run === undefined) return [];
    const stored = this.#read(piece, run.start, run.end - run.start);
    return splitBlocks(run, stored, this.#files.nameOf(piece));
  }

  #index(piece: StoredPiece): SegmentIndex {
    const key = `${piece.stream} ${piece.first}`;
    const cached = this.#indexes.get(key);
    if (cached !== undefined) return cached;
    const index = this.#loadIndex(piece);
    this.#indexes.set(key, index);
    return index;
  }

  #loadIndex(piece: StoredPiece): SegmentIndex {
    const { stream, first } = piece;
    try {
      return this.#storedIndex(piece);
    } catch (error) {
      const isAccepted =
        error instanceof CorruptChunk && this.#skipped.covers(stream, { first, end: first });
      if (!isAccepted) throw error;
      return rebuildIndex(readPiece(this.#files, piece, readFileSync), piece);
    }
  }

  #storedIndex(piece: StoredPiece): SegmentIndex {
    const { first, end, indexStart, bytes } = piece;
    const name = this.#files.nameOf(piece);
    const index = decodeSegmentIndex(this.#read(piece, indexStart, bytes - indexStart), name);
    if (index.first !== first || index.end !== end) {
      throw new CorruptChunk(`${name}: its index is for [${index.first}, ${index.end})`);
    }
    return index;
  }

  #read(piece: StoredPiece, start: number, size: number): Uint8Array {
    return readPiece(this.#files, piece, (path) => readPart(path, start, size));
  }
}

/** Converts the errors of `read`, which gets the file's path. */
export function readPiece(
  files: SegmentFiles,
  piece: StoredPiece,
  read: (path: string) => Uint8Array,
): Uint8Array {
  try {
    return read(files.pathOf(piece));
  } catch (error) {
    if (isMissing(error)) throw new MissingPiece(piece, { cause: error });
    if (error instanceof CorruptChunk) {
      throw new CorruptChunk(`${files.nameOf(piece)}: ${error.message}`, { cause: error });
    }
    if (!(error instanceof Error && 'code' in error)) throw error;
    throw unavailableError('the disk failed to read', error);
  }
}

/** Opens the file for each read (about 10 µs), because an open file keeps its disk space after deletion. */
function readPart(path: string, start: number, size: number): Uint8Array {
  const descriptor = openSync(path, 'r');
  try {
    const bytes = new Uint8Array(size);
    for (let done = 0; done < size;) {
      const read = readSync(descriptor, bytes, done, size - done, start + done);
      if (read === 0) throw new CorruptChunk(`the file is truncated at byte ${start + done}`);
      done += read;
    }
    return bytes;
  } finally {
    closeSync(descriptor);
  }
}

function recordBytes(chunks: readonly StoredChunk[]): number {
  return chunks.reduce((sum, { records }) => sum + records.length, 0);
}
