/** A folder whose database and segment files do not belong together is refused, and keeps every file. */
import {
  cpSync,
  globSync,
  mkdirSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { openFolderAudit } from '../../../lib/stores/embedded/maintenance/audit-folder.ts';
import { copyStore } from '../../../lib/stores/embedded/maintenance/copy-store.ts';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { at } from '../../support/batches.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { openPackedStore, S, S_ID } from './packed-store.ts';

const NEVER = new AbortController().signal;
const clock = createManualClock(0);
const FIRST_FILE = `segments/1/${'0'.repeat(20)}-${'3'.padStart(20, '0')}`;

function newFolder(): string {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  return folder.path;
}

/** Publishes this many messages, three to a packed segment. */
function fill(count: number, folder = newFolder()): string {
  const store = openPackedStore(folder);
  store.create({ segment_max_bytes: 30 });
  store.publish(Array(count).fill(1));
  store.packAll();
  store.sweepAll();
  store.close();
  return folder;
}

/** Runs maintenance, and returns the offsets of the first page. */
async function serve(folder: string) {
  const store = await openFolder({ folder, writer: 'inline', clock });
  try {
    await store.maintenance.run(NEVER);
    const range = { streamId: S_ID, from: at(0), end: at(99), bytesMax: 1e9 };
    return (await store.log.readChunks(range)).map(({ base }) => base);
  } finally {
    await store.close();
  }
}

async function audit(folder: string, skipped?: () => void) {
  const opened = openFolderAudit(folder, clock);
  const kinds: string[] = [];
  await opened.audit.run({ found: ({ kind }) => kinds.push(kind), progress() {}, skipped }, NEVER);
  opened.close();
  return kinds;
}

const database = (folder: string) => join(folder, 'varve.db');
const filesOf = (folder: string) => globSync('segments/**', { cwd: folder }).sort();
const replaceBy = (other: () => string) => (file: string) => cpSync(database(other()), file);

function withDeletedStream(): string {
  const folder = fill(1);
  const store = openPackedStore(folder);
  store.writer.remove(S, S_ID);
  store.close();
  return folder;
}

test.each([
  ['missing', rmSync, 'is missing or empty'],
  ['empty', (file: string) => truncateSync(file, 0), 'is missing or empty'],
  ['cut to one byte', (file: string) => truncateSync(file, 1), 'is missing or empty'],
  ['cut in half', (file: string) => truncateSync(file, 65_536), 'is damaged'],
  ['of a store with the same history', replaceBy(() => fill(7)), 'written with another varve.db'],
  ['of a store that deleted its stream', replaceBy(withDeletedStream), 'written with another'],
])('FD1: segment files survive a database that is %s', async (_what, damage, message) => {
  const folder = fill(7);
  const [before, saved] = [filesOf(folder), database(newFolder())];
  cpSync(database(folder), saved);
  damage(database(folder));

  for (const _attempt of [1, 2]) await expect(serve(folder)).rejects.toThrow(message);
  expect(filesOf(folder)).toEqual(before);
  cpSync(saved, database(folder));
  expect(await serve(folder)).toHaveLength(7);
});

test('FD1: files of an earlier format survive a foreign database, and are marked by their own', async () => {
  const folder = fill(7);
  const [before, saved] = [filesOf(folder), database(newFolder())];
  rmSync(join(folder, 'segments/store-id'));
  cpSync(database(folder), saved);
  replaceBy(withDeletedStream)(database(folder));
  await expect(serve(folder)).rejects.toThrow('does not account for 2 segment files');

  cpSync(saved, database(folder));
  expect(await serve(folder)).toHaveLength(7);
  expect(filesOf(folder)).toEqual(before);
});

test('FD1 FD4: an older database is refused, and a backup of it serves what it knows', async () => {
  const folder = fill(4);
  const [older, copy] = [database(newFolder()), newFolder()];
  cpSync(database(folder), older);
  const before = filesOf(fill(3, folder));
  cpSync(older, database(folder));

  await expect(serve(folder)).rejects.toThrow('does not account for the segment file segments/1/');
  expect(await audit(folder)).toEqual(['orphan']);
  expect((await copyStore(folder, copy)).unaccounted).toHaveLength(1);
  expect(await serve(copy)).toEqual([0, 1, 2, 3]);
  expect(filesOf(folder)).toEqual(before);
});

test('FD1: a write-ahead log survives a missing database', async () => {
  const folder = newFolder();
  writeFileSync(`${database(folder)}-wal`, 'commits');

  await expect(serve(folder)).rejects.toThrow('has data in varve.db-wal');
  expect(globSync('*', { cwd: folder })).toEqual(['varve.db-wal']);
});

test.each([
  ['absent', () => {}],
  ['a bare volume', (path: string) => mkdirSync(join(path, 'lost+found'), { recursive: true })],
])(
  'FD1: a store whose segments/ is %s starts only once the loss is accepted',

  async (_what, replace) => {
    const folder = fill(7);
    const [segments, away] = [join(folder, 'segments'), join(folder, 'away')];
    renameSync(segments, away);
    replace(segments);
    await expect(serve(folder)).rejects.toThrow(/lacks 2 segment files.*--skip-damaged/);

    await audit(folder, () => {});
    await expect(serve(folder)).rejects.toThrow('messages [0, 3) are lost');
    expect((await copyStore(folder, newFolder())).missing).toEqual([]);
    cpSync(away, segments, { recursive: true });
    expect(await serve(folder)).toHaveLength(7);
  },
);

test.each([
  [2, 'lacks the segment file'],
  [3, 'of messages [0, 3) is missing; put it back'],
])(
  'FD1: one missing file prevents a start only if a group awaits it: at %i',
  async (committed, message) => {
    const folder = fill(7);
    rmSync(join(folder, FIRST_FILE));
    const store = openDatabase(database(folder));
    store
      .prepare(
        "INSERT INTO consumer_group VALUES (1, 1, 'g', 'id', 0, '{}', 1, '{}', ?, 0, NULL, NULL, NULL, NULL)",
      )
      .run(committed);
    store.close();

    await expect(serve(folder)).rejects.toThrow(message);
  },
);
