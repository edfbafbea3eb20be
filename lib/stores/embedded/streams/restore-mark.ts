/**
 * A copy of a folder is marked, and the first server on it records the restore in every stream (SPEC FD9). The mark is
 * an empty table, so a copy of an older format still opens in the release that wrote it.
 */
import type { DatabaseSync } from 'node:sqlite';
import { type Restorable, withRestore } from '../../../core/log/restores.ts';
import { decoded } from '../../../ports/store-error.ts';
import { integerOf, type Row, textOf } from '../sqlite/row-values.ts';
import { transact } from '../sqlite/transaction.ts';

export function markRestored(database: DatabaseSync): void {
  database.exec('CREATE TABLE IF NOT EXISTS restored (unused INTEGER) STRICT');
}

export function recordMarkedRestore(database: DatabaseSync, nowMs: number): void {
  if (!hasTable(database, 'restored')) return;
  const save = database.prepare('UPDATE stream SET restores = ? WHERE no = ?');
  transact(database, () => {
    for (const row of database.prepare('SELECT no, next, restores FROM stream').all()) {
      const restores = withRestore(decodeRestores(row), {
        at: nowMs,
        next: integerOf(row, 'next'),
        inEventIds: true,
      });
      save.run(JSON.stringify(restores), integerOf(row, 'no'));
    }
    database.exec(`
      DROP TABLE restored;
      CREATE TABLE IF NOT EXISTS store_copy (id TEXT NOT NULL) STRICT;
      DELETE FROM store_copy;
      INSERT INTO store_copy VALUES (lower(hex(randomblob(16))))
    `);
  });
}

/** Undefined unless a restore was recorded in this folder. */
export function restoredCopyId(database: DatabaseSync): string | undefined {
  if (!hasTable(database, 'store_copy')) return undefined;
  return textOf(database.prepare('SELECT id FROM store_copy').get() ?? {}, 'id');
}

function hasTable(database: DatabaseSync, name: string): boolean {
  return database.prepare('SELECT 1 FROM sqlite_schema WHERE name = ?').get(name) !== undefined;
}

export function decodeRestores(row: Row): Restorable {
  if (!row['restores']) return {};
  return {
    restores: decoded('the restores of a stream', () => JSON.parse(textOf(row, 'restores'))),
  };
}
