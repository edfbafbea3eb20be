import { spawn } from 'node:child_process';
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { describe, expect, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { FolderError } from '../../../lib/stores/embedded/sqlite/folder-error.ts';
import { FORMAT_VERSION } from '../../../lib/stores/embedded/sqlite/schema.ts';
import { createSystemClock } from '../../../lib/system/system-clock.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const clock = createSystemClock();
const open = (folder: string) => openFolder({ folder, writer: 'inline', clock });

/** Returns the error message, without the folder's path. */
async function openError(folder: string): Promise<string> {
  const error = await open(folder).then(
    async (store) => {
      await store.close();
      throw new Error('the folder was opened');
    },
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(FolderError);
  return error instanceof Error ? error.message.replaceAll(folder, '<folder>') : '';
}

const modeOf = (path: string) => (statSync(path).mode & 0o777).toString(8);

describe('a folder', () => {
  test('A6: is created with its parents, accessible only to its owner', async () => {
    using temporary = temporaryFolder();
    const folder = join(temporary.path, 'a', 'b');
    const store = await open(folder);

    expect(modeOf(folder)).toBe('700');
    const files = readdirSync(folder).sort();
    expect(files).toEqual(['lock', 'varve.db', 'varve.db-shm', 'varve.db-wal']);
    expect(files.map((file) => modeOf(join(folder, file)))).toEqual(['600', '600', '600', '600']);
    await store.close();
    expect(readdirSync(folder).sort()).toEqual(['lock', 'varve.db']);
  });

  test('A6: that others could read is restricted to its owner', async () => {
    using temporary = temporaryFolder();
    await (await open(temporary.path)).close();
    chmodSync(temporary.path, 0o755);
    chmodSync(join(temporary.path, 'varve.db'), 0o644);
    await (await open(temporary.path)).close();

    expect(modeOf(temporary.path)).toBe('700');
    expect(modeOf(join(temporary.path, 'varve.db'))).toBe('600');
  });

  test('can be opened through a symbolic link', async () => {
    using temporary = temporaryFolder();
    const [folder, link] = [join(temporary.path, 'data'), join(temporary.path, 'link')];
    mkdirSync(folder);
    symlinkSync(folder, link);
    const store = await open(link);

    expect(await openError(folder)).toContain('is in use');
    await store.close();
  });

  test.each(['inline', 'worker'] as const)(
    'cannot be opened twice, with the %s writer',
    async (writer) => {
      using temporary = temporaryFolder();
      const store = await openFolder({ folder: temporary.path, writer, clock });

      expect(await openError(temporary.path)).toBe(
        '<folder> is in use by another Varve: stop that one or choose another folder',
      );
      await store.close();
      await (await open(temporary.path)).close();
    },
  );

  test('is unlocked when the process that has it open is killed', async () => {
    using temporary = temporaryFolder();
    const holder = spawn(process.execPath, [
      join(import.meta.dirname, 'folder-holder.ts'),
      temporary.path,
    ]);
    await new Promise((resolve) => holder.stdout.once('data', resolve));
    expect(await openError(temporary.path)).toContain('is in use');

    holder.kill('SIGKILL');
    await new Promise((resolve) => holder.once('exit', resolve));
    await (await open(temporary.path)).close();
  });

  test('FD5: stays locked when its lock file is removed or replaced', async () => {
    using temporary = temporaryFolder();
    const holder = spawn(process.execPath, [
      join(import.meta.dirname, 'folder-holder.ts'),
      temporary.path,
    ]);
    await new Promise((resolve) => holder.stdout.once('data', resolve));
    try {
      rmSync(join(temporary.path, 'lock'));
      for (const _attempt of [1, 2]) expect(await openError(temporary.path)).toContain('is in use');
    } finally {
      holder.kill('SIGKILL');
      await new Promise((resolve) => holder.once('exit', resolve));
    }
    await (await open(temporary.path)).close();
  });

  test('FD5: can be opened while a backup or an audit reads it', async () => {
    using temporary = temporaryFolder();
    await (await open(temporary.path)).close();
    using reader = new DatabaseSync(join(temporary.path, 'varve.db'), { readOnly: true });
    reader.exec('BEGIN; SELECT * FROM stream');

    await expect((await open(temporary.path)).close()).resolves.toBeUndefined();
  });

  test('that is a file, or below one, is rejected', async () => {
    using temporary = temporaryFolder();
    const file = join(temporary.path, 'file');
    writeFileSync(file, 'text');
    const message = '<folder> or one of its parents is a file; choose another folder';

    expect(await openError(file)).toBe(message);
    expect(await openError(join(file, 'data'))).toBe(message);
  });

  test('that cannot be created is rejected with the reason', async () => {
    // Not even root can create a folder here.
    expect(await openError('/proc/varve')).toBe(
      '<folder> cannot be written (ENOENT); fix its permissions or choose another folder',
    );
  });
});

describe('a database', () => {
  test.each([
    ['text', Buffer.from('not a database, but long enough to be read as one\n'.repeat(100))],
    [
      'noise after the SQLite header',
      Buffer.concat([Buffer.from('SQLite format 3\0'), Buffer.alloc(4_080, 7)]),
    ],
  ])('that is %s is rejected', async (_what, bytes) => {
    using temporary = temporaryFolder();
    writeFileSync(join(temporary.path, 'varve.db'), bytes);

    expect(await openError(temporary.path)).toBe(
      '<folder>/varve.db is damaged or is not a database; restore it from a backup',
    );
  });

  test.each([
    [
      'of another program',
      'CREATE TABLE t (x)',
      '<folder>/varve.db is not a Varve database: choose another folder',
    ],
    [
      'of a newer Varve',
      'PRAGMA user_version = 99',
      `<folder>/varve.db was made by a newer Varve (format 99); this version supports up to format ${FORMAT_VERSION}, so upgrade Varve`,
    ],
  ])('%s is rejected and left unchanged', async (what, sql, message) => {
    using temporary = temporaryFolder();
    if (what.includes('newer')) await (await open(temporary.path)).close();
    const database = new DatabaseSync(join(temporary.path, 'varve.db'));
    database.exec(sql);
    database.close();

    expect(await openError(temporary.path)).toBe(message);
    expect(await openError(temporary.path)).toBe(message);
  });

  test('has the application id and the format version', async () => {
    using temporary = temporaryFolder();
    await (await open(temporary.path)).close();
    const database = new DatabaseSync(join(temporary.path, 'varve.db'));
    const pragma = (name: string) => database.prepare(`PRAGMA ${name}`).get()?.[name];

    expect(pragma('application_id')).toBe(Buffer.from('VARV').readInt32BE());
    expect(pragma('user_version')).toBe(FORMAT_VERSION);
    expect(pragma('page_size')).toBe(4_096);
    expect(pragma('journal_mode')).toBe('wal');
    expect(pragma('auto_vacuum')).toBe(2);
    expect(pragma('encoding')).toBe('UTF-8');
    database.close();
  });
});
