/** Reads on a separate connection, which is notified of the writer's commits slightly later. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LatestCommit } from '../../../lib/stores/embedded/read/latest-commit.ts';
import { openDatabase, openReadOnly } from '../../../lib/stores/embedded/sqlite/database.ts';
import { createStorePorts } from '../../../lib/stores/embedded/store-ports.ts';
import { LogReader } from '../../../lib/stores/embedded/streams/log-reader.ts';
import { createLogWriter } from '../../../lib/stores/embedded/writer/log-writer.ts';
import { append, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { at, batchOfSize } from '../../support/batches.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('O16: a read that finds its messages dropped refreshes the cached tail', () => {
  const folder = temporaryFolder();
  const location = join(folder.path, 'varve.db');
  const database = openDatabase(location);
  const reading = openReadOnly(location);
  onTestFinished(() => {
    reading.close();
    database.close();
    folder[Symbol.dispose]();
  });
  const writer = createLogWriter(database);
  const reader = new LogReader(reading);
  writer.commit([append(batchOfSize(10, 100), { createAs: STREAM_ID })]);
  expect(reader.tail(STREAM)).toMatchObject({ first: 0, next: 10 });
  writer.trim(STREAM_ID, at(5));

  // The reader has not been notified of the trim.
  expect(reader.tail(STREAM)).toMatchObject({ first: 0 });
  const range = { streamId: STREAM_ID, from: at(0), end: at(10), bytesMax: 1_000 };
  expect(reader.read(range)).toEqual([]);
  expect(reader.tail(STREAM)).toMatchObject({ first: 5 });
});

test('P8: the latest commit is read from memory as it was stored, until another write is acknowledged', () => {
  using database = openDatabase(':memory:');
  using empty = openDatabase(':memory:');
  const latest = new LatestCommit();
  const writer = createLogWriter(database, { committed: latest.set });
  // Its database has no streams, so all that it returns comes from memory.
  const cached = new LogReader(empty, undefined, latest);
  const stored = new LogReader(database);
  writer.commit([append(batchOfSize(2, 10), { createAs: STREAM_ID })]);
  const outcomes = writer.commit([append(batchOfSize(3, 10)), append(batchOfSize(1, 10))]);
  latest.invalidate(outcomes);

  expect(cached.tail(STREAM)).toEqual(stored.tail(STREAM));
  for (const [from, end, bytesMax] of [
    [2, 6, 1_000],
    [3, 5, 1_000],
    [5, 6, 1_000],
    [2, 6, 1],
  ]) {
    const range = { streamId: STREAM_ID, from: at(from), end: at(end), bytesMax };
    expect(cached.read(range)).toEqual(stored.read(range));
  }
  expect(latest.read({ streamId: STREAM_ID, from: 1, end: 6, bytesMax: 1_000 })).toBeUndefined();
  latest.invalidate([]);
  expect(cached.tail(STREAM)).toBeUndefined();
});

test('P8: a commit on the writer thread is visible after an inline one', async () => {
  using folder = temporaryFolder();
  using database = openDatabase(join(folder.path, 'varve.db'));
  using other = openDatabase(join(folder.path, 'varve.db'));
  const latest = new LatestCommit();
  const sides = [createLogWriter(database, { committed: latest.set }), createLogWriter(other)];
  const { log } = createStorePorts({
    reader: new LogReader(database, undefined, latest),
    writer: { call: async (_method, appends) => sides.shift().commit(appends) },
    closing: new AbortController().signal,
    clock: { elapsedMs: () => 0 },
    segmentOpened() {},
    wakeUps: { changed() {} },
  });
  createLogWriter(other).commit([append(batchOfSize(1, 10), { createAs: STREAM_ID })]);

  for (const next of [2, 3]) {
    await log.commit([append(batchOfSize(1, 10))]);
    expect(await log.tail(STREAM)).toMatchObject({ next });
  }
});

test('a scan keeps few of the chunks that it has passed, and displaces none that a reader is in', () => {
  using database = openDatabase(':memory:');
  const writer = createLogWriter(database);
  for (let n = 0; n < 40; n++)
    writer.commit([append(batchOfSize(10, 50_000), { createAs: STREAM_ID })]);
  const reader = new LogReader(database);
  const read = (from, end, bytesMax = Number.POSITIVE_INFINITY) =>
    reader.read({ streamId: STREAM_ID, from, end, bytesMax });
  const [[byCount], [byBytes]] = [read(0, 1), read(10, 400, 1)];
  const passed = read(20, 400);

  expect(read(1, 2)[0] === byCount).toBe(true);
  expect(read(11, 12)[0] === byBytes).toBe(true);
  expect(read(390, 400)[0] === passed.at(-1)).toBe(true);
  expect(read(250, 260)[0] === passed[23]).toBe(false);
});
