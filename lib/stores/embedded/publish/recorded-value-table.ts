/**
 * The table of a stream's deduplication values, with their sequence numbers and expiry (SPEC M1-M6). New values evict
 * the oldest.
 */
import { hash } from 'node:crypto';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import {
  evictedThrough,
  type RecordedValue,
  type ValueCache,
} from '../../../core/log/deduplication.ts';
import { effectiveSettings, type StreamSettings } from '../../../core/log/settings.ts';
import { integerOf } from '../sqlite/row-values.ts';

/** Values can have any length. 128 bits make accidental collisions negligible. */
const HASH_BYTES = 16;
/** A cache that was shrunk is evicted over several commits, at about 5 ms each. */
const EVICTION_BATCH_MAX = 2_048;

export class RecordedValueTable {
  readonly #count: StatementSync;
  readonly #find: StatementSync;
  readonly #put: StatementSync;
  readonly #evict: StatementSync;

  constructor(database: DatabaseSync) {
    // The newest value is never evicted, so its number is the total ever recorded.
    this.#count = database.prepare(
      'SELECT coalesce(max(number), 0) AS count FROM recorded_value WHERE stream = ?',
    );
    this.#find = database.prepare(
      'SELECT number, expires_ms FROM recorded_value WHERE stream = ? AND value = ?',
    );
    this.#put = database.prepare('INSERT OR REPLACE INTO recorded_value VALUES (?, ?, ?, ?)');
    this.#evict = database.prepare(
      `DELETE FROM recorded_value WHERE stream = :no AND number IN (SELECT number FROM recorded_value
       WHERE stream = :no AND number <= :through ORDER BY number LIMIT +:max)`,
    );
  }

  /** Reads rows on demand. */
  memory(no: number): ValueCache {
    return new StoredValues(
      () => this.#countOf(no),
      (value) => {
        const row = this.#find.get(no, hashValue(value));
        return row && { number: integerOf(row, 'number'), expiresMs: integerOf(row, 'expires_ms') };
      },
    );
  }

  #countOf(no: number): number {
    const row = this.#count.get(no);
    return row ? integerOf(row, 'count') : 0;
  }

  record(no: number, recorded: readonly RecordedValue[], settings: StreamSettings): void {
    const last = recorded.at(-1);
    const { deduplication } = effectiveSettings(settings);
    if (last === undefined || deduplication === null) return;
    const through = evictedThrough(last.number, deduplication.cache_size);
    for (const { value, number, expiresMs } of recorded) {
      if (number > through) this.#put.run(no, hashValue(value), number, expiresMs);
    }
    // Evict more than were added, so that any excess shrinks.
    const max = Math.max(EVICTION_BATCH_MAX, 2 * recorded.length);
    if (through > 0) this.#evict.run({ no, through, max });
  }

  /** Deletes one batch of a deleted stream's values. Returns true if more may remain. */
  deleteSome(no: number): boolean {
    const max = EVICTION_BATCH_MAX;
    const { changes } = this.#evict.run({ no, through: Number.MAX_SAFE_INTEGER, max });
    return changes === EVICTION_BATCH_MAX;
  }
}

/** A class, because an object literal with a getter is slow to create, and every commit creates one. */
class StoredValues implements ValueCache {
  readonly find: ValueCache['find'];
  readonly #countOf: () => number;
  #count: number | undefined;

  constructor(countOf: () => number, find: ValueCache['find']) {
    this.#countOf = countOf;
    this.find = find;
  }

  get count(): number {
    this.#count ??= this.#countOf();
    return this.#count;
  }
}

export function hashValue(value: string): Buffer {
  return hash('sha256', value, 'buffer').subarray(0, HASH_BYTES);
}
