/**
 * Removes unreferenced files left by a crash or failure. Scans every folder, so it runs only at startup and after
 * failures.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { requireAccounted, surveyFiles } from '../segments/file-survey.ts';
import type { SegmentFiles } from '../segments/segment-files.ts';

export class LeftoverFiles {
  readonly #database: DatabaseSync;
  readonly #files: SegmentFiles;
  readonly #isRemoved: StatementSync;

  constructor(database: DatabaseSync, files: SegmentFiles) {
    this.#database = database;
    this.#files = files;
    // The removal queue deletes the folders of the streams that it still holds.
    this.#isRemoved = database.prepare(
      `SELECT 1 FROM sqlite_sequence WHERE name = 'stream' AND seq >= :no
       AND NOT EXISTS (SELECT 1 FROM stream WHERE no = :no)
       AND NOT EXISTS (SELECT 1 FROM removal WHERE stream = :no AND kind = 'deleted')`,
    );
  }

  /**
   * Returns the number of files removed. Removes none if the database cannot account for all. Must not run during
   * packing, whose files are not yet referenced.
   */
  async remove(signal: AbortSignal): Promise<number> {
    const survey = await surveyFiles(this.#database, this.#files);
    requireAccounted(this.#database, this.#files, survey);
    let removed = 0;
    for (const { stream, file } of survey.leftovers) {
      if (signal.aborted) return removed;
      await this.#files.removeFile(stream, file);
      removed++;
    }
    for (const no of await this.#files.streams()) {
      if (!signal.aborted && this.#isRemoved.get({ no })) this.#files.removeStream(no);
    }
    return removed;
  }
}
