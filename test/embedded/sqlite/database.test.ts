import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openDatabase, pragma } from '../../../lib/embedded/sqlite/database.ts';
import { transact } from '../../../lib/embedded/sqlite/transaction.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('P2: a commit is synced before it returns: write-ahead log, synchronous FULL', () => {
  using folder = temporaryFolder();
  const database = openDatabase(join(folder.path, 'varve.db'));
  const mode = database.prepare('PRAGMA journal_mode').get();

  expect(pragma(database, 'synchronous')).toBe(2);
  expect(mode).toEqual({ journal_mode: 'wal' });
  database.close();
});

test('many small commits reuse the start of the write-ahead log', () => {
  using folder = temporaryFolder();
  using database = openDatabase(join(folder.path, 'varve.db'));
  database.exec('PRAGMA synchronous = OFF');
  for (let n = 0; n < 1_000; n++)
    transact(database, () => database.exec(`UPDATE store SET lock_inode = '${n}'`));

  expect(statSync(join(folder.path, 'varve.db-wal')).size).toBeLessThan(1.5 * 1024 * 1024);
});
