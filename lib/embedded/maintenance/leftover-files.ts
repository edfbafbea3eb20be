/**
 * Removes unreferenced files left by a crash or failure. Scans every folder, so it runs only at startup and after
 * failures.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { PieceTable } from '../segments/piece-table.ts';
import type { SegmentFile, SegmentFiles } from '../segments/segment-files.ts';

export class LeftoverFiles {
  readonly #files: SegmentFiles;
  readonly #pieces: PieceTable;
  readonly #findStream: StatementSync;

  constructor(database: DatabaseSync, files: SegmentFiles) {
    this.#files = files;
    this.#pieces = new PieceTable(database);
    // The removal queue deletes the folders of deleted streams.
    this.#findStream = database.prepare(
      `SELECT 1 FROM stream WHERE no = :no
       UNION ALL SELECT 1 FROM removal WHERE stream = :no AND kind = 'deleted'`,
    );
  }

  /** Returns the number of files removed. Must not run during packing, whose files are not yet referenced. */
  async remove(signal: AbortSignal): Promise<number> {
    let removed = 0;
    for (const stream of await this.#files.streams()) {
      const files = await this.#files.files(stream);
      for (const file of files) {
        if (signal.aborted) return removed;
        if (!this.#isLeftover(file)) continue;
        await this.#files.removeFile(stream, file);
        removed++;
      }
      if (!signal.aborted && this.#findStream.get({ no: stream }) === undefined) {
        this.#files.removeStream(stream);
      }
    }
    return removed;
  }

  /** Files that Varve did not write are kept. */
  #isLeftover(file: SegmentFile): boolean {
    switch (file.kind) {
      case 'new':
        return true;
      case 'piece':
        return !this.#pieces.has(file.piece);
      case 'unknown':
        return false;
    }
  }
}
