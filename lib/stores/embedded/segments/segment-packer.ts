/**
 * Writes a sealed segment's runs to synced segment files, using a few MiB of memory regardless of its size. Does not
 * change the database, so readers do not see the files yet.
 */
import { closeSync, writeSync } from 'node:fs';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { unavailableError } from '../../../ports/store-error.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import type { SegmentChunk } from '../../format/segments/segment-block.ts';
import { SegmentBuilder } from '../../format/segments/segment-builder.ts';
import { requireSpace } from '../sqlite/disk-space.ts';
import { blobOf, integerOf, isNull } from '../sqlite/row-values.ts';
import { type PlacedRef, placedRefs, readChunk } from '../streams/run-table.ts';
import { markFiles, neededPieces } from './file-survey.ts';
import type { PieceRange, StoredPiece } from './piece-table.ts';
import type { SegmentFiles } from './segment-files.ts';

/** Target size of a piece, which is the unit of download and deletion. */
export const PIECE_BYTES = 64 * 1024 * 1024;

/** Stored bytes per query. A running statement prevents SQLite from resetting the write-ahead log. */
const BATCH_BYTES = 1024 * 1024;

interface PackerOptions {
  readonly files: SegmentFiles;
  readonly pieceBytes: number;
  /** Called after each chunk. */
  readonly freeBuffers?: () => void;
}

export class SegmentPacker {
  readonly #database: DatabaseSync;
  readonly #freeBuffers: (() => void) | undefined;
  readonly #files: SegmentFiles;
  readonly #pieceBytes: number;
  readonly #runs: StatementSync;
  readonly #start: StatementSync;
  readonly #retained: StatementSync;
  readonly #storedBytes: StatementSync;

  constructor(database: DatabaseSync, { files, pieceBytes, freeBuffers }: PackerOptions) {
    this.#database = database;
    this.#files = files;
    this.#pieceBytes = pieceBytes;
    this.#freeBuffers = freeBuffers;
    this.#runs = database.prepare(
      `SELECT base, "end", refs, chunks FROM run WHERE stream = ? AND base >= ? AND base < ?
       ORDER BY base`,
    );
    this.#start = database.prepare(
      `SELECT max(base) AS base FROM run WHERE stream = :stream AND base >= :first
       AND base <= max(:first, (SELECT first FROM stream WHERE no = :stream))`,
    );
    this.#retained = database.prepare('SELECT 1 FROM stream WHERE no = ? AND first < ?');
    this.#storedBytes = database.prepare(
      `SELECT coalesce(sum(length(refs) + length(chunks)), 0) AS bytes FROM run
       WHERE stream = ? AND base >= ? AND base < ?`,
    );
  }

  /**
   * Packs from the run containing the first retained message. Returns undefined if messages were dropped
   * concurrently. Leaves no files in that case or after an error.
   */
  pack(segment: PieceRange): readonly StoredPiece[] | undefined {
    const pieces: StoredPiece[] = [];
    try {
      const start = this.#startOf(segment);
      this.#prepareFolder({ ...segment, first: start });
      const chunks = this.#chunksOf({ ...segment, first: start });
      for (let first = start; first < segment.end;) {
        const piece = this.#writePiece(chunks, { ...segment, first });
        if (piece === undefined) break;
        pieces.push(piece);
        first = piece.end;
      }
      if (pieces.at(-1)?.end === segment.end) {
        this.#files.syncNames(segment.stream);
        return pieces;
      }
    } catch (error) {
      // Deleting the stream removes its folder, which makes writes fail.
      if (!this.#isGone(segment)) {
        this.#removeAll(pieces);
        throw error;
      }
    }
    this.#removeAll(pieces);
    return undefined;
  }

  /** The files take about as many bytes as the runs, or fewer. */
  #prepareFolder({ stream, first, end }: PieceRange): void {
    // Files written to a bare mount point would be hidden once the volume is back.
    if (this.#files.isAbsent() && neededPieces(this.#database).some(({ isSkipped }) => !isSkipped))
      throw unavailableError('the folder segments/ is absent or empty');
    markFiles(this.#database, this.#files);
    const stored = this.#storedBytes.get(stream, first, end) ?? {};
    requireSpace(this.#files.folder, integerOf(stored, 'bytes'));
  }

  /** Publishes may have used the space since packing began. */
  #write(descriptor: number, bytes: Uint8Array): void {
    if (bytes.length > 0) requireSpace(this.#files.folder, bytes.length);
    for (let done = 0; done < bytes.length;) {
      done += writeSync(descriptor, bytes, done, bytes.length - done);
    }
  }

  #startOf({ stream, first }: PieceRange): number {
    const row = this.#start.get({ stream, first });
    return row === undefined || isNull(row, 'base') ? first : integerOf(row, 'base');
  }

  #isGone({ stream, end }: PieceRange): boolean {
    return this.#retained.get(stream, end) === undefined;
  }

  #removeAll(pieces: readonly PieceRange[]): void {
    for (const piece of pieces) this.#files.remove(piece);
  }

  /** Undefined when the chunks end before anything was written. */
  #writePiece(chunks: Iterator<SegmentChunk>, range: PieceRange): StoredPiece | undefined {
    const { stream, first } = range;
    const descriptor = this.#files.createNew(range);
    try {
      const builder = new SegmentBuilder(first);
      for (let next = chunks.next(); next.done !== true; next = chunks.next()) {
        this.#write(descriptor, builder.add(next.value));
        if (builder.end === range.end || builder.encodedBytes >= this.#pieceBytes) break;
      }
      if (builder.end === first) return undefined;
      const { rest, indexStart, bytes } = builder.finish();
      this.#write(descriptor, rest);
      const piece = { stream, first, end: builder.end, indexStart, bytes };
      this.#files.finishNew(descriptor, piece);
      return piece;
    } finally {
      closeSync(descriptor);
      this.#files.removeNew(range);
    }
  }

  /** Ends early if a trim or retention passes it. Decodes one chunk at a time, because chunks can expand greatly. */
  *#chunksOf({ stream, first, end }: PieceRange): Generator<SegmentChunk> {
    for (let next = first; next < end;) {
      const batch = this.#readBatch({ stream, first: next, end });
      if (batch.length === 0) return;
      for (const { stored, ref, label } of batch) {
        yield readChunk(stored, ref, label);
        next = ref.end;
        this.#freeBuffers?.();
      }
    }
  }

  #readBatch({ stream, first, end }: PieceRange): readonly StoredChunkRow[] {
    const batch: StoredChunkRow[] = [];
    let [next, bytes] = [first, 0];
    for (const row of this.#runs.iterate(stream, first, end)) {
      const label = `stream number ${stream}, run at ${row['base']}`;
      const stored = blobOf(row, 'chunks');
      for (const ref of placedRefs(row, label)) {
        if (ref.base !== next) break;
        batch.push({ stored, ref, label });
        next = ref.end;
      }
      bytes += stored.length;
      if (bytes >= BATCH_BYTES) break;
    }
    if (batch.length === 0 && !this.#isGone({ stream, first, end: first + 1 })) {
      throw new CorruptChunk(`stream number ${stream}: messages from ${first} are missing`);
    }
    return batch;
  }
}

interface StoredChunkRow {
  /** The bytes of the whole run. */
  readonly stored: Uint8Array;
  readonly ref: PlacedRef;
  readonly label: string;
}
