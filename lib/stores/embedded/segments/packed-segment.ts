/** Switches a segment from its runs to its packed files in one transaction. */
import type { DatabaseSync } from 'node:sqlite';
import type { RemovalQueue } from '../maintenance/removal-queue.ts';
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

  constructor(database: DatabaseSync, removals: RemovalQueue) {
    this.#database = database;
    this.#segments = new SegmentTable(database);
    this.#pieces = new PieceTable(database);
    this.#removals = removals;
  }

  /** Returns false if the segment was dropped or is already packed. The caller then deletes the files. */
  savePacked({ stream, first, end, pieces }: PackedSegment): boolean {
    return transact(this.#database, () => {
      if (!this.#segments.isToPack(stream, first, end)) return false;
      for (const piece of pieces) this.#pieces.add(piece);
      this.#segments.setPacked(stream, first);
      this.#removals.addPacked(stream, first, end);
      return true;
    });
  }
}
