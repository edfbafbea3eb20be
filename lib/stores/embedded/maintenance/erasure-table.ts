/**
 * The deleted streams whose bytes may still be in the database file (SPEC FD50). Even with `secure_delete`, SQLite leaves
 * copies of the rows that it has moved between pages, so only rewriting the file is sure to remove them.
 */
import { dirname } from 'node:path';
import type { DatabaseSync } from 'node:sqlite';
import { pragma } from '../sqlite/database.ts';
import { diskSpace } from '../sqlite/disk-space.ts';
import { integerOf, textOf } from '../sqlite/row-values.ts';
import { MARK_WITHOUT_TRACES } from '../sqlite/schema.ts';
import { toStoreError } from '../sqlite/sqlite-error.ts';
import { transact } from '../sqlite/transaction.ts';

/** Stands for the streams that an earlier release deleted. */
export const EARLIER_STREAMS = '';

export class ErasureTable {
  readonly #database: DatabaseSync;

  constructor(database: DatabaseSync) {
    this.#database = database;
  }

  /** Call in the transaction that deletes the stream. */
  add(id: string): void {
    this.#database
      .prepare("INSERT OR IGNORE INTO mqtt_item VALUES ('erasure', ?, '', x'')")
      .run(id);
  }

  /** The ids that wait for a rewrite. None while the rows of a deleted stream are still being removed. */
  due(): readonly string[] {
    return this.#database
      .prepare(
        `SELECT key FROM (SELECT key FROM mqtt_item WHERE kind = 'erasure'
           UNION ALL SELECT '${EARLIER_STREAMS}' WHERE NOT EXISTS (SELECT 1 FROM mqtt_item WHERE kind = 'erased'))
         WHERE NOT EXISTS (SELECT 1 FROM removal WHERE kind = 'deleted')`,
      )
      .all()
      .map((row) => textOf(row, 'key'));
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

  /** Changes with every publish, and every first delivery to a worker, whose lease a rewrite would outlast. */
  progress(): number {
    const row = this.#database
      .prepare(
        `SELECT coalesce(sum(next), 0) AS count FROM (SELECT next FROM stream
           UNION ALL SELECT state ->> 'claimed' FROM consumer_group WHERE json_valid(state))`,
      )
      .get();
    return integerOf(row ?? {}, 'count');
  }

  /** Fails, without waiting, while a reader such as a backup still needs the log. */
  truncateLog(): boolean {
    const waitMs = integerOf(this.#database.prepare('PRAGMA busy_timeout').get() ?? {}, 'timeout');
    this.#database.exec('PRAGMA busy_timeout = 0');
    try {
      return this.#database.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get()?.['busy'] === 0;
    } finally {
      this.#database.exec(`PRAGMA busy_timeout = ${waitMs}`);
    }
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

  /** Call after a rewrite. Returns false, changing nothing, if the old pages cannot be dropped yet. */
  finish(ids: readonly string[]): boolean {
    if (!this.truncateLog()) return false;
    const drop = this.#database.prepare("DELETE FROM mqtt_item WHERE kind = 'erasure' AND key = ?");
    transact(this.#database, () => {
      for (const id of ids) drop.run(id);
      this.#database.exec(MARK_WITHOUT_TRACES);
    });
    return true;
  }

  #folder(): string {
    return dirname(this.#database.location() ?? '');
  }
}
