/**
 * Reads chunks from database runs and packed segment files. A missing file causes a retry, since its segment may have
 * just been dropped. A file that stays missing, like corrupt data, is an error until an operator skips it.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { LRUCache } from 'lru-cache';
import type { MessageFilter } from '../../../core/filter/filter.ts';
import { type Offset, offset, type StreamId } from '../../../core/log/ids.ts';
import { ChunkPage } from '../../../ports/chunk-page.ts';
import type {
  BlockRange,
  ChunkRange,
  ScannedChunks,
  StoredBlock,
  StoredChunk,
} from '../../../ports/log-store.ts';
import {
  damagedMessagesError,
  LostMessages,
  type MessageDamage,
  unavailableError,
} from '../../../ports/store-error.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { type BlockFilter, createBlockFilter } from '../../format/segments/block-filter.ts';
import type { OffsetRange } from '../../format/segments/segment-damage.ts';
import { MissingPiece, PieceReader } from '../segments/piece-reader.ts';
import { PieceTable, type StoredPiece } from '../segments/piece-table.ts';
import type { SegmentFiles } from '../segments/segment-files.ts';
import { SkippedTable } from '../segments/skipped-table.ts';
import { textOf } from '../sqlite/row-values.ts';
import { isDamage } from '../sqlite/sqlite-error.ts';
import { RunReader } from './run-reader.ts';
import { PART_CHUNKS_MAX } from './scan-parts.ts';

/** About 1 GiB of blocks. Reading their indexes blocks the event loop for a few milliseconds. */
const SKIPS_MAX = 1_024;

export interface TimeQuery {
  readonly streamId: StreamId;
  readonly first: Offset;
  readonly next: Offset;
  readonly timeMs: number;
}

export interface ChunkReaderDependencies {
  readonly files: SegmentFiles;
  /** Called when messages are found to be lost. */
  lost(error: LostMessages): void;
  /** Called when a read fails on corrupt or missing messages. */
  damaged?(): void;
}

/** The run or block that contains an offset, or the last one before it. */
interface Extent {
  readonly base: number;
  readonly end: number;
  readonly lastMs: number;
  /** The offsets and timestamps of its chunks, in order. */
  times(): readonly { readonly base: number; readonly end: number; readonly timeMs: number }[];
}

/** At most 8 MiB in total. Larger ranges rely on the chunk and block caches. */
const RANGES_CACHED_MAX = 128;
const RANGE_BYTES_MAX = 64 * 1024;
const ATTEMPTS_MAX = 3;

export class ChunkReader {
  readonly #runs: RunReader;
  readonly #pieces: PieceTable;
  readonly #files: PieceReader;
  readonly #skipped: SkippedTable;
  readonly #streamName: StatementSync;
  readonly #dependencies: ChunkReaderDependencies;
  readonly #ranges = new LRUCache<string, readonly StoredChunk[]>({ max: RANGES_CACHED_MAX });

  constructor(database: DatabaseSync, dependencies: ChunkReaderDependencies) {
    this.#runs = new RunReader(database);
    this.#pieces = new PieceTable(database);
    this.#skipped = new SkippedTable(database);
    this.#streamName = database.prepare('SELECT name FROM stream WHERE id = ?');
    this.#files = new PieceReader(dependencies.files, this.#skipped);
    this.#dependencies = dependencies;
  }

  /** Returns the same objects for the same range, because a stream's followers all request it. */
  read(range: ChunkRange): readonly StoredChunk[] {
    const { streamId, from, end, bytesMax } = range;
    const key = `${streamId} ${from} ${end} ${bytesMax}`;
    const cached = this.#ranges.get(key);
    if (cached !== undefined) return cached;

    const { chunks } = this.retryMissing(streamId, () =>
      this.#load(new ChunkPage(range, { skipsMax: SKIPS_MAX })),
    );
    const size = chunks.reduce((sum, { records }) => sum + records.buffer.byteLength, 0);
    if (chunks.length > 0 && size <= RANGE_BYTES_MAX) this.#ranges.set(key, chunks);
    return chunks;
  }

  /** Skips blocks that cannot match. `end` equals `from` if nothing is stored there. */
  scan(range: ChunkRange, filter: MessageFilter): ScannedChunks {
    const blockFilter = createBlockFilter(filter);
    const page = this.retryMissing(range.streamId, () =>
      this.#load(
        new ChunkPage(range, { skipsMax: SKIPS_MAX, chunksMax: PART_CHUNKS_MAX }, blockFilter),
      ),
    );
    return { chunks: page.chunks, end: offset(Math.min(page.next, range.end)) };
  }

  /** Returns none if the file is missing or damaged; reading chunks then finds out why. */
  blocks(range: BlockRange): readonly StoredBlock[] {
    const piece = this.#pieces.holding(range.streamId, range.from);
    try {
      return piece === undefined ? [] : this.#files.storedBlocks(piece, range);
    } catch (error) {
      if (isUnreadable(error)) return [];
      throw error;
    }
  }

  /** Call after messages are dropped. */
  clearCaches(): void {
    this.#ranges.clear();
    this.#runs.forgetRetained();
  }

  /** Binary search, which works because timestamps never decrease (SPEC O18). */
  findTime({ streamId, first, next, timeMs }: TimeQuery): Offset {
    const base = this.retryMissing(streamId, () => {
      let found: Extent | undefined;
      let [low, high]: [number, number] = [first, next];
      while (low < high) {
        const middle = Math.floor((low + high) / 2);
        const extent = this.#extentOrSkipped(streamId, middle);
        if (extent !== undefined && extent.lastMs >= timeMs) {
          found = extent;
          high = Math.min(middle, extent.base);
        } else {
          low = Math.max(middle + 1, extent?.end ?? 0);
        }
      }
      return found === undefined ? next : this.#firstReaching(streamId, found, timeMs);
    });
    return offset(Math.min(Math.max(base, first), next));
  }

  /** Returns a message's timestamp. Call inside {@link retryMissing}. */
  timeAt(streamId: StreamId, at: Offset): number | undefined {
    const chunks = this.#extentAt(streamId, at)?.times();
    return chunks?.find(({ end }) => end > at)?.timeMs;
  }

  /** Files are deleted only after the drop commits, so a retry sees why a file is missing. */
  retryMissing<Result>(streamId: StreamId, read: () => Result): Result {
    for (let attempts = 1; ; attempts++) {
      try {
        return read();
      } catch (error) {
        if (!(error instanceof MissingPiece)) throw error;
        if (attempts === ATTEMPTS_MAX) throw this.#missing(streamId, error.piece);
      }
    }
  }

  /** An unmounted volume is no loss, so its error does not offer to accept one. */
  #missing(streamId: StreamId, piece: StoredPiece): Error {
    const { files } = this.#dependencies;
    if (files.isAbsent()) return unavailableError('the folder segments/ is absent or empty');
    const problem = `file ${files.nameOf(piece)} of messages [${piece.first}, ${piece.end}) is missing`;
    return this.#damaged(streamId, problem, { remedy: 'put it back' });
  }

  #lost(streamId: StreamId, { first, end }: OffsetRange, from: number): LostMessages {
    const error = new LostMessages(`stream ${streamId} has skipped damage`, {
      start: offset(Math.max(from, first)),
      end: offset(end),
    });
    this.#dependencies.lost(error);
    return error;
  }

  /** Returns the messages before a loss. The next page reports it. */
  #load(page: ChunkPage<BlockFilter>): ChunkPage<BlockFilter> {
    const { streamId, from } = page.range;
    let failure: Error | undefined;
    try {
      this.#fill(page);
      if (page.next > from || page.isFull()) return page;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      failure = error;
    }
    const skipped = this.#skipped.holding(streamId, page.next);
    if (page.next > from && (skipped || failure instanceof MissingPiece)) return page;
    if (skipped) throw this.#lost(streamId, skipped, from);
    if (failure !== undefined) throw this.#reported(streamId, failure);
    return page;
  }

  #reported(streamId: StreamId, failure: Error): Error {
    if (failure instanceof MissingPiece) return failure;
    return this.#damaged(streamId, failure.message, { cause: failure });
  }

  #damaged(streamId: StreamId, problem: string, damage: Omit<MessageDamage, 'stream'>): Error {
    const row = this.#streamName.get(streamId);
    if (row === undefined) return unavailableError('the stream was deleted during the read');
    this.#dependencies.damaged?.();
    return damagedMessagesError(problem, { ...damage, stream: textOf(row, 'name') });
  }

  /** Skipped messages have no known timestamps, so they join the extent that follows them. */
  #extentOrSkipped(streamId: StreamId, at: number): Extent | undefined {
    try {
      return this.#extentAt(streamId, at);
    } catch (error) {
      const { first: base, end } = this.#skippedOrThrow(streamId, at, error);
      const later = this.#extentOrSkipped(streamId, end);
      if (later === undefined || later.end <= end)
        return { base, end, lastMs: Number.POSITIVE_INFINITY, times: () => [] };
      return { ...later, base };
    }
  }

  #firstReaching(streamId: StreamId, extent: Extent, timeMs: number): number {
    try {
      const [first, ...later] = extent.times();
      if (first === undefined || first.timeMs >= timeMs) return extent.base;
      return later.find((chunk) => chunk.timeMs >= timeMs)?.base ?? extent.end;
    } catch (error) {
      this.#skippedOrThrow(streamId, extent.end - 1, error);
      return extent.base;
    }
  }

  #skippedOrThrow(streamId: StreamId, at: number, error: unknown): OffsetRange {
    if (!isUnreadable(error)) throw error;
    const skipped = this.#skipped.holding(streamId, at);
    if (skipped === undefined) throw this.#reported(streamId, error);
    return skipped;
  }

  /** Alternates between runs and pieces. A concurrent drop ends the page. */
  #fill(page: ChunkPage<BlockFilter>): void {
    const { streamId } = page.range;
    while (!page.isFull()) {
      const laterRun = this.#runs.addTo(page);
      if (page.isFull()) return;
      const piece = this.#pieces.holding(streamId, page.next);
      if (piece !== undefined) {
        this.#addPiece(page, piece);
      } else if (laterRun !== undefined && this.#runs.isReadable(streamId, page.next)) {
        throw new CorruptChunk(`${laterRun}: messages from ${page.next} are missing`);
      } else {
        return;
      }
    }
  }

  #addPiece(page: ChunkPage<BlockFilter>, piece: StoredPiece): void {
    while (!page.isFull() && page.next < piece.end) {
      const block = this.#files.blockAt(piece, page.next);
      if (page.filter?.(block.summary) === false) {
        page.skipTo(block.end);
        continue;
      }
      for (const chunk of this.#files.chunks(piece, block, page)) {
        page.add(chunk);
      }
    }
  }

  #extentAt(streamId: StreamId, at: number): Extent | undefined {
    const run = this.#runs.before(streamId, at);
    if (run !== undefined && run.end > at) return { ...run, times: run.refs };
    const piece = this.#pieces.holding(streamId, at);
    if (piece === undefined) return run && { ...run, times: run.refs };

    const block = this.#files.blockAt(piece, at);
    const times = () =>
      this.#files.chunks(piece, block).map(({ base, count, timeMs }) => {
        return { base, end: base + count, timeMs };
      });
    return { base: block.base, end: block.end, lastMs: block.lastTimeMs, times };
  }
}

/** Stored messages are damaged or missing. */
export function isUnreadable(error: unknown): error is Error {
  return error instanceof CorruptChunk || error instanceof MissingPiece || isDamage(error);
}
