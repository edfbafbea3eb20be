/**
 * The removals whose bytes may still be in the database or its log (SPEC FD50). With `secure_delete`, SQLite overwrites what it
 * deletes. But before version 3.55 it can leave copies of the rows that it has moved within a page, which only a rewrite removes.
 */
import { dirname } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { pragma } from '../sqlite/database.ts';
import { diskSpace } from '../sqlite/disk-space.ts';
import { integerOf, isNull, textOf } from '../sqlite/row-values.ts';
import { toStoreError } from '../sqlite/sqlite-error.ts';
import { transact } from '../sqlite/transaction.ts';

/** Stands for free pages that were not overwritten, by an earlier release or on a full disk. No stream has this number. */
export const FREE_PAGES = 0;

/** Overwritten pages pass through the log. This is room for several steps of a removal. */
const OVERWRITING_BYTES = 64 * 1024 * 1024;

/** The messages of a stream or queue below an offset. */
export interface Erasure {
  readonly stream: number;
  readonly below: number;
  /** Set if the end of the erasure is logged. */
  readonly id?: string;
}

export class ErasureTable {
  readonly #database: DatabaseSync;

  constructor(database: DatabaseSync) {
    this.#database = database;
  }

  /** Call in the transaction that removes the messages. */
  add({ stream, below, id }: Erasure): void {
    this.#database
      .prepare('INSERT OR REPLACE INTO erasure VALUES (?, ?, ?)')
      .run(stream, below, id ?? null);
  }

  /** Runs a transaction that deletes messages. On a nearly full disk it must free space, so its pages are released instead of overwritten. */
  deleting<Result>(work: () => Result): Result {
    const database = this.#database;
    if (this.#canOverwrite()) return transact(database, work);
    database.exec('PRAGMA secure_delete = FAST');
    try {
      return transact(database, () => {
        const before = pragma(database, 'freelist_count');
        const result = work();
        // A new row each time, because a running erasure may be about to drop the last.
        if (pragma(database, 'freelist_count') > before)
          database.exec(`INSERT INTO erasure SELECT ${FREE_PAGES}, coalesce(max(below), 0) + 1, NULL
            FROM erasure WHERE stream = ${FREE_PAGES}`);
        return result;
      });
    } finally {
      database.exec('PRAGMA secure_delete = ON');
    }
  }

  #canOverwrite(): boolean {
    if (this.#database.location() === null) return true;
    const { free, reserved } = diskSpace(this.#folder());
    // Some file systems report no size.
    return reserved === 0 || free >= reserved + OVERWRITING_BYTES;
  }

  /** Those whose rows and files are gone. An earlier release recorded no stream's number, so its erasures have a negative one. */
  due(): readonly Erasure[] {
    return this.#database
      .prepare(
        `SELECT * FROM erasure AS e
         WHERE NOT EXISTS (SELECT 1 FROM run WHERE stream = e.stream AND base < e.below AND "end" <= e.below)
         AND NOT EXISTS (SELECT 1 FROM piece WHERE stream = e.stream AND first < e.below AND "end" <= e.below)
         AND (e.stream IN (SELECT no FROM stream) OR NOT EXISTS (SELECT 1 FROM held WHERE place = e.stream))
         AND e.stream NOT IN (SELECT stream FROM removal WHERE kind = 'deleted')
         AND (e.stream >= 0 OR NOT EXISTS (SELECT 1 FROM removal WHERE kind = 'deleted'))`,
      )
      .all()
      .map((row) => ({
        stream: integerOf(row, 'stream'),
        below: integerOf(row, 'below'),
        ...(!isNull(row, 'id') && { id: textOf(row, 'id') }),
      }));
  }

  /** What a rewrite copies. */
  usedBytes(): number {
    const pages = pragma(this.#database, 'page_count') - pragma(this.#database, 'freelist_count');
    return pages * pragma(this.#database, 'page_size');
  }

  /** A rewrite makes a temporary copy, and another in the log. */
  hasRoom(): boolean {
    const { free, reserved } = diskSpace(this.#folder());
    return free >= reserved + 2 * this.usedBytes();
  }

  /** Blocks all other writes. The temporary copy is made beside the database, where its room was checked. */
  rewrite(): void {
    try {
      this.#database.exec(
        `PRAGMA temp_store_directory = '${this.#folder().replaceAll("'", "''")}'`,
      );
      this.#database.exec('VACUUM');
    } catch (error) {
      throw toStoreError(error, 'writing');
    } finally {
      this.#database.exec("PRAGMA temp_store_directory = ''");
    }
  }

  /** Drops the old versions of all pages. Returns false, changing nothing, if a reader such as a backup still needs them. */
  finish(erasures: readonly Erasure[]): boolean {
    if (!this.#truncateLog()) return false;
    const drop = this.#database.prepare('DELETE FROM erasure WHERE stream = ? AND below = ?');
    transact(this.#database, () => {
      for (const { stream, below } of erasures) drop.run(stream, below);
    });
    return true;
  }

  /** Does not wait for readers, because writes would wait too. */
  #truncateLog(): boolean {
    const waitMs = integerOf(this.#database.prepare('PRAGMA busy_timeout').get() ?? {}, 'timeout');
    this.#database.exec('PRAGMA busy_timeout = 0');
    try {
      return this.#database.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get()?.['busy'] === 0;
    } finally {
      this.#database.exec(`PRAGMA busy_timeout = ${waitMs}`);
    }
  }

  #folder(): string {
    return dirname(this.#database.location() ?? '');
  }
}
