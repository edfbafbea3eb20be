/** How the steps of a sweep are shared and bounded. The clock advances only when a step reads it. */
import type { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { countRemovals } from '../../../lib/stores/embedded/maintenance/removal-queue.ts';
import { openDatabase, pragma } from '../../../lib/stores/embedded/sqlite/database.ts';
import { createLogWriter, type LogWriter } from '../../../lib/stores/embedded/writer/log-writer.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { batchOf, idOf, streamName } from '../../support/batches.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { waitForSweep } from '../../support/wait-for-sweep.ts';

interface Store {
  readonly database: DatabaseSync;
  readonly writer: LogWriter;
}

/** Each stream's turn, and each released page, takes `workMs`. */
function openStore(workMs: number): Store {
  const database = openDatabase(':memory:');
  let nowMs = 0;
  const elapsedMs = (): number => {
    nowMs += workMs;
    return nowMs;
  };
  return { database, writer: createLogWriter(database, { elapsedMs }) };
}

/** Leaves a removal of one run. Streams are numbered in the order of their first call. */
function publishAndPurge({ writer }: Store, number: number): void {
  const stream = streamName(`s${number}`);
  writer.commit([{ stream, batch: batchOf('x'), timeMs: 0, createAs: idOf(number) }]);
  writer.trim(idOf(number), 'next');
}

function streamsWithRuns({ database }: Store): readonly unknown[] {
  const rows = database.prepare('SELECT DISTINCT stream FROM run ORDER BY stream').all();
  return rows.map(({ stream }) => stream);
}

/** 70 MiB, which is more than a store keeps. */
function freePages({ database }: Store): void {
  database.exec('CREATE TABLE filler AS SELECT zeroblob(70 * 1024 * 1024); DROP TABLE filler');
}

test('FL1: a stream gets its turn although older ones always have removals', () => {
  const store = openStore(10);
  for (const number of [1, 2, 3]) publishAndPurge(store, number);
  for (let step = 0; step < 3; step++) {
    store.writer.sweep();
    for (const number of [1, 2]) publishAndPurge(store, number);
  }

  expect(streamsWithRuns(store)).toEqual([1, 2]);
});

test.each([
  { workMs: 0, served: 64 },
  { workMs: 2, served: 5 },
  { workMs: 50, served: 1 },
])('FL1: $served removals of $workMs ms share a step', ({ workMs, served }) => {
  const store = openStore(workMs);
  for (let number = 1; number <= 100; number++) publishAndPurge(store, number);
  store.writer.sweep();

  expect(streamsWithRuns(store)).toHaveLength(100 - served);
});

test('FL1: a removal that keeps failing does not hold up the others', () => {
  const store = openStore(0);
  for (const number of [1, 2, 3]) publishAndPurge(store, number);
  store.database.exec(`CREATE TRIGGER damage BEFORE DELETE ON run WHEN old.stream = 2
    BEGIN SELECT raise(ABORT, 'damaged'); END`);

  expect(() => store.writer.sweep()).toThrow();
  store.writer.sweep();
  expect(streamsWithRuns(store)).toEqual([2]);
  expect(() => store.writer.sweep()).toThrow();
});

test.each([
  { workMs: 0, pages: 512 },
  { workMs: 2, pages: 5 },
  { workMs: 50, pages: 1 },
])('FL2: a step releases $pages free pages of $workMs ms', ({ workMs, pages }) => {
  const store = openStore(workMs);
  using database = store.database;
  freePages(store);
  const before = pragma(database, 'freelist_count');

  expect(store.writer.sweep()).toBe(true);
  expect(before - pragma(database, 'freelist_count')).toBe(pages);
});

test('FL2: the release of free pages and removals take turns', () => {
  const store = openStore(10);
  using database = store.database;
  for (const number of [1, 2, 3]) publishAndPurge(store, number);
  freePages(store);
  const before = pragma(database, 'page_count');
  for (let step = 0; step < 4; step++) store.writer.sweep();

  expect(streamsWithRuns(store)).toEqual([3]);
  expect(before - pragma(database, 'page_count')).toBe(2);
});

test('FL3: the count is NaN if the queue cannot be read', () => {
  const { database } = openStore(0);
  database.exec('DROP TABLE removal');

  expect(countRemovals(database)).toBeNaN();
});

test('FL3: a gauge counts the pending removals', async () => {
  using folder = temporaryFolder();
  {
    using database = openDatabase(`${folder.path}/varve.db`);
    const writer = createLogWriter(database);
    for (const number of [1, 2, 3]) publishAndPurge({ database, writer }, number);
  }
  const meter = createPrometheusMeter();
  const clock = createManualClock(0);
  const store = await openFolder({ folder: folder.path, writer: 'inline', clock, meter });
  try {
    expect(meter.exposition()).toContain('\nvarve_pending_removals 3\n');
    await waitForSweep(folder.path);
    expect(meter.exposition()).toContain('\nvarve_pending_removals 0\n');
  } finally {
    await store.close();
  }
});
