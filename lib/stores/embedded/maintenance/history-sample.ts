/** Verifies a random packed block during maintenance, to detect corruption before a reader does. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { MissingPiece, PieceReader } from '../segments/piece-reader.ts';
import { PieceTable, type StoredPiece } from '../segments/piece-table.ts';
import type { SegmentFiles } from '../segments/segment-files.ts';
import { SkippedTable } from '../segments/skipped-table.ts';
import { integerOf, isNull } from '../sqlite/row-values.ts';

export class HistorySample {
  readonly #files: SegmentFiles;
  readonly #pieces: PieceTable;
  readonly #skipped: SkippedTable;
  readonly #streams: StatementSync;
  readonly #range: StatementSync;
  readonly #chance: StatementSync;
  readonly #retained: StatementSync;

  constructor(database: DatabaseSync, files: SegmentFiles) {
    this.#files = files;
    this.#pieces = new PieceTable(database);
    this.#skipped = new SkippedTable(database);
    this.#streams = database.prepare('SELECT max(stream) AS last FROM piece');
    // The piece range of the first stream, at or after the given number, that has pieces.
    this.#range = database.prepare(
      `SELECT stream, min(first) AS first, max(first) AS last FROM piece
       WHERE stream = (SELECT min(stream) FROM piece WHERE stream >= ?)`,
    );
    this.#chance = database.prepare('SELECT abs(random() % ?) AS number');
    this.#retained = database.prepare('SELECT 1 FROM stream WHERE no = ? AND first < ?');
  }

  /** Returns the corruption found in the sample, if any. */
  error(): Error | undefined {
    const piece = this.#pick();
    if (piece === undefined) return undefined;
    const at = piece.first + this.#below(piece.end - piece.first);
    if (this.#skipped.covers(piece.stream, { first: at, end: at + 1 })) return undefined;
    // A new reader has no cache, so the data comes from disk.
    const reader = new PieceReader(this.#files, this.#skipped);
    try {
      reader.chunks(piece, reader.blockAt(piece, at));
      return undefined;
    } catch (error) {
      if (!(error instanceof MissingPiece || error instanceof CorruptChunk)) throw error;
      // The sweeper deletes a file before its row.
      return this.#retained.get(piece.stream, piece.end) === undefined ? undefined : error;
    }
  }

  #pick(): StoredPiece | undefined {
    const last = this.#streams.get();
    if (last === undefined || isNull(last, 'last')) return undefined;
    const range = this.#range.get(this.#below(integerOf(last, 'last')) + 1);
    if (range === undefined || isNull(range, 'first')) return undefined;
    const first = integerOf(range, 'first');
    const at = first + this.#below(integerOf(range, 'last') - first + 1);
    return this.#pieces.before(integerOf(range, 'stream'), at);
  }

  /** Returns a random integer in [0, limit). */
  #below(limit: number): number {
    const row = this.#chance.get(limit);
    return row === undefined ? 0 : integerOf(row, 'number');
  }
}
