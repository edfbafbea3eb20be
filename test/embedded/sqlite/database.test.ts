import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { openDatabase, pragma } from '../../../lib/stores/embedded/sqlite/database.ts';
import { syncFolder } from '../../../lib/stores/embedded/sqlite/synced-folder.ts';
import { transact } from '../../../lib/stores/embedded/sqlite/transaction.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('P2: a commit is synced before it returns: write-ahead log, synchronous FULL', () => {
  using folder = temporaryFolder();
  const database = openDatabase(join(folder.path, 'varve.db'));
  const mode = database.prepare('PRAGMA journal_mode').get();

  expect(pragma(database, 'synchronous')).toBe(2);
  expect(pragma(database, 'fullfsync')).toBe(1);
  expect(mode).toEqual({ journal_mode: 'wal' });
  database.close();
});

test('a folder is opened for a sync, except on Windows', () => {
  expect(() => syncFolder('missing')).toThrow('ENOENT');
  using _ = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
  expect(() => syncFolder('missing')).not.toThrow();
});

test('many small commits reuse the start of the write-ahead log', () => {
  using folder = temporaryFolder();
  using database = openDatabase(join(folder.path, 'varve.db'));
  database.exec('PRAGMA synchronous = OFF');
  for (let n = 0; n < 1_000; n++)
    transact(database, () => database.exec(`UPDATE store SET lock_inode = '${n}'`));

  expect(statSync(join(folder.path, 'varve.db-wal')).size).toBeLessThan(1.5 * 1024 * 1024);
});
