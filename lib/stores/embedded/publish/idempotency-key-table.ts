/** The table of idempotency keys, as hashes with their expiry and digest (SPEC M9, M16). Nothing is cached outside SQLite. */

import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { type KeyRecords, type RecordedKey, recordedAmong } from '../../../core/log/idempotency.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { integerOf, isNull } from '../sqlite/row-values.ts';
import { hashValue } from './recorded-value-table.ts';

/** A step blocks commits, and each key is on another page. */
const STEP_KEYS_MAX = 512;

export class IdempotencyKeyTable {
  readonly #find: StatementSync;
  readonly #stream: StatementSync;
  readonly #firstLive: StatementSync;
  readonly #put: StatementSync;
  readonly #firstExpired: StatementSync;
  readonly #deleteExpired: StatementSync;
  readonly #deleteOfStream: StatementSync;

  constructor(database: DatabaseSync) {
    const deleteWhere = (condition: string): StatementSync =>
      database.prepare(
        `DELETE FROM idempotency_key WHERE (stream, key) IN
         (SELECT stream, key FROM idempotency_key WHERE ${condition} LIMIT ${STEP_KEYS_MAX})`,
      );
    this.#find = database.prepare(
      'SELECT expires_ms, digest FROM idempotency_key WHERE stream = ? AND key = ?',
    );
    this.#stream = database.prepare('SELECT no FROM stream WHERE name = ?');
    this.#firstLive = database.prepare(
      `SELECT 1 FROM idempotency_key
       WHERE stream = (SELECT no FROM stream WHERE name = ?) AND expires_ms > ? LIMIT 1`,
    );
    this.#put = database.prepare('INSERT OR REPLACE INTO idempotency_key VALUES (?, ?, ?, ?)');
    this.#firstExpired = database.prepare(
      'SELECT 1 FROM idempotency_key WHERE expires_ms <= ? LIMIT 1',
    );
    this.#deleteExpired = deleteWhere('expires_ms <= ?');
    this.#deleteOfStream = deleteWhere('stream = ?');
  }

  /** Reads rows on demand. */
  recordsOf(no: number): KeyRecords {
    return {
      recordOf: (key) => {
        const row = this.#find.get(no, hashValue(key));
        if (row === undefined) return undefined;
        const digest = isNull(row, 'digest') ? undefined : integerOf(row, 'digest');
        return { expiresMs: integerOf(row, 'expires_ms'), digest };
      },
    };
  }

  find(stream: StreamName, keys: readonly string[]): readonly RecordedKey[] {
    const row = this.#stream.get(stream);
    return row === undefined ? [] : recordedAmong(this.recordsOf(integerOf(row, 'no')), keys);
  }

  hasLive(stream: StreamName, nowMs: number): boolean {
    return this.#firstLive.get(stream, nowMs) !== undefined;
  }

  record(no: number, keys: readonly RecordedKey[]): void {
    for (const { key, expiresMs, digest } of keys)
      this.#put.run(no, hashValue(key), expiresMs, digest ?? null);
  }

  hasExpired(nowMs: number): boolean {
    return this.#firstExpired.get(nowMs) !== undefined;
  }

  /** Deletes one batch of the expired keys of all streams. Returns true if more may remain. */
  deleteExpired(nowMs: number): boolean {
    return this.#deleteExpired.run(nowMs).changes === STEP_KEYS_MAX;
  }

  /** Deletes one batch of a deleted stream's keys. Returns true if more may remain. */
  deleteSome(no: number): boolean {
    return this.#deleteOfStream.run(no).changes === STEP_KEYS_MAX;
  }
}
