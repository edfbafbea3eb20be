/** Switches a segment from its runs to its packed files in one transaction. */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { RemovalQueue } from '../maintenance/removal-queue.ts';
import { integerOf } from '../sqlite/row-values.ts';
import { transact } from '../sqlite/transaction.ts';
import { PieceTable, type StoredPiece } from './piece-table.ts';
import { SegmentTable } from './segment-table.ts';

/** The pieces must be synced, be contiguous and cover all retained messages. */
export interface PackedSegment {
  readonly stream: number;
  readonly first: number;
  readonly end: number;
  readonly pieces: readonly StoredPiece[];
}

export class PackedSegments {
  readonly #database: DatabaseSync;
  readonly #segments: SegmentTable;
  readonly #pieces: PieceTable;
  readonly #removals: RemovalQueue;
  readonly #first: StatementSync;

  constructor(database: DatabaseSync, removals: RemovalQueue) {
    this.#database = database;
    this.#segments = new SegmentTable(database);
    this.#pieces = new PieceTable(database);
    this.#removals = removals;
    this.#first = database.prepare('SELECT first FROM stream WHERE no = ?');
  }

  /** Returns false if the segment was dropped or is already packed. The caller then deletes the files. */
  savePacked({ stream, first, end, pieces }: PackedSegment): boolean {
    return transact(this.#database, () => {
      if (!this.#segments.isToPack(stream, first, end)) return false;
      for (const piece of pieces) this.#pieces.add(piece);
      this.#segments.setPacked(stream, first);
      this.#removals.addPacked(stream, first, end);
      // A trim may have passed a piece since it was written.
      const retained = integerOf(this.#first.get(stream) ?? {}, 'first');
      if (pieces.some((piece) => piece.end <= retained)) this.#removals.addBelow(stream, retained);
      return true;
    });
  }
}
