import type { DatabaseSync } from 'node:sqlite';
import { describe, expect, test } from 'vitest';
import { PUBLISHERS_PER_STREAM_MAX } from '../../../lib/core/log/limits.ts';
import type { Append } from '../../../lib/ports/log-store.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { LogReader } from '../../../lib/stores/embedded/streams/log-reader.ts';
import { createLogWriter } from '../../../lib/stores/embedded/writer/log-writer.ts';
import { at, batchOf, idOf, publisherName, streamName } from '../../support/batches.ts';
import { noise } from '../../support/noise.ts';

const S = streamName('s');
const T = streamName('t');
const P = publisherName('p');
const KIB = 1024;

/** One message of incompressible bytes. */
const noisy = (bytes: number) => ({ ...batchOf('x'), records: noise(bytes) });

function openStore() {
  const database = openDatabase(':memory:');
  return { database, writer: createLogWriter(database), reader: new LogReader(database) };
}

function append(rest: Partial<Append> = {}): Append {
  return { stream: S, batch: batchOf('x'), timeMs: 1_000, createAs: idOf(1), ...rest };
}

function other(id = 1): Append {
  return append({ stream: T, createAs: idOf(2), publisher: { name: P, ids: [id] } });
}

/** Duplicate ids make the writer walk the records, which are malformed here. */
const broken = append({
  batch: { count: 2, records: Uint8Array.of(0xff), bytes: 2, jsonChecked: false },
  publisher: { name: P, ids: [7, 8] },
});

describe('a commit with one malformed append', () => {
  test('P1: throws, and stores none of the others', () => {
    const { writer, reader } = openStore();
    writer.commit([append({ publisher: { name: P, ids: [7] } })]);

    expect(() => writer.commit([other(), append(), broken, append()])).toThrow('is truncated');
    expect(reader.tail(S)).toMatchObject({ next: 1 });
    expect(reader.tail(T)).toBeUndefined();
  });

  test('P1: leaves no cached state that a later commit could mistake for stored', () => {
    const { writer } = openStore();
    writer.commit([append({ publisher: { name: P, ids: [7] } }), other(1)]);
    expect(() => writer.commit([other(2), broken])).toThrow('is truncated');

    expect(writer.commit([other(2)])).toMatchObject([{ kind: 'stored', start: 1, end: 2 }]);
    expect(writer.commit([other(2)])).toMatchObject([{ kind: 'duplicate', range: { start: 1 } }]);
  });
});

test('low disk space rejects appends but not removals', () => {
  const database = openDatabase(':memory:');
  const writer = createLogWriter(database, {
    checkSpace: () => {
      throw new Error('too little room');
    },
  });
  writer.create({ name: S, streamId: idOf(1), settings: {}, createdMs: 0 });

  expect(() => writer.commit([append()])).toThrow('too little room');
  expect(writer.trim(idOf(1), 'next')).toMatchObject({ kind: 'trimmed' });
  expect(writer.remove(S, idOf(1))).toBe(true);
});

describe('a commit on a full disk', () => {
  /** Cap the page count at its current value, so that SQLite sees a full disk. */
  const fill = (database: DatabaseSync) => {
    database.exec(`PRAGMA max_page_count = 1`);
  };
  const liftPageLimit = (database: DatabaseSync) => {
    database.exec(`PRAGMA max_page_count = 1000000`);
  };

  test('P7: is rejected as unavailable, with nothing stored', () => {
    const { database, writer, reader } = openStore();
    writer.commit([append()]);
    fill(database);
    const large = append({ batch: noisy(500 * KIB) });

    const failure = failureOf(() => writer.commit([append(), large]));
    expect(failure).toMatchObject({ kind: 'unavailable', sideEffects: 'none' });
    expect(failure.message).toBe('the disk is full');
    expect(reader.tail(S)).toMatchObject({ next: 1 });
  });

  test('P7: succeeds as soon as there is space again', () => {
    const { database, writer, reader } = openStore();
    writer.commit([append()]);
    fill(database);
    const large = append({ batch: noisy(500 * KIB) });
    failureOf(() => writer.commit([large]));
    liftPageLimit(database);

    expect(writer.commit([large])).toMatchObject([{ kind: 'stored', start: 1, end: 2 }]);
    expect(reader.tail(S)).toMatchObject({ next: 2 });
  });

  test('succeeds after a trim frees space', () => {
    const { database, writer } = openStore();
    for (let round = 0; round < 20; round++) {
      writer.commit([append({ batch: noisy(500 * KIB) })]);
    }
    fill(database);
    failureOf(() => writer.commit([append({ batch: noisy(500 * KIB) })]));
    writer.trim(idOf(1), 'next');
    while (writer.sweep());

    expect(writer.commit([append()])).toMatchObject([{ kind: 'stored', start: 20 }]);
  });
});

describe("the writer's cache", () => {
  test('P4: reflects changes made outside commits', () => {
    const { writer } = openStore();
    writer.commit([append()]);

    writer.setFencingToken(idOf(1), 't');
    expect(writer.commit([append({ fencingToken: 'u' })])).toMatchObject([{ code: 'fenced' }]);
    writer.saveSettings(idOf(1), { settings: { segment_max_bytes: 1 }, expected: 1, nowMs: 0 });
    expect(writer.commit([append()])).toMatchObject([{ opensSegment: true }]);
    writer.trim(idOf(1), 'next');
    expect(writer.commit([append()])).toMatchObject([{ start: 2 }]);
    writer.remove(S, idOf(1));
    expect(writer.commit([append({ createAs: idOf(2) })])).toMatchObject([
      { streamId: idOf(2), start: 0 },
    ]);
  });

  test('D9: evicts the publishers that the stream evicts', () => {
    const { writer, reader } = openStore();
    const by = (n: number, id: number) =>
      append({ publisher: { name: publisherName(`p${n}`), ids: [id] } });
    for (let n = 0; n <= PUBLISHERS_PER_STREAM_MAX; n++) writer.commit([by(n, 5)]);

    expect(reader.publisher(idOf(1), publisherName('p0'))).toBeUndefined();
    expect(writer.commit([by(0, 5)])).toMatchObject([{ kind: 'stored' }]);
    expect(writer.commit([by(2, 5)])).toMatchObject([{ kind: 'duplicate' }]);
  });

  test('is bounded, and reloads evicted streams', () => {
    const { writer } = openStore();
    const streams = Array.from({ length: 5_000 }, (_, n) => streamName(`s${n}`));
    const appends = streams.map((stream, n) => append({ stream, createAs: idOf(n) }));
    writer.commit(appends);

    expect(
      new Set(writer.commit(appends).map((outcome) => 'end' in outcome && outcome.end)),
    ).toEqual(new Set([2]));
  });
});

test('T6 T7: a commit records each segment that it opens, and the totals of each that it seals', () => {
  const { database, writer } = openStore();
  const settings = { segment_max_bytes: 2 };
  writer.create({ name: S, streamId: idOf(1), settings, createdMs: 0 });
  const twice = { batch: batchOf('a', 'b') };
  writer.commit([append({ timeMs: 1 }), append({ timeMs: 2 }), append({ ...twice, timeMs: 3 })]);
  writer.commit([append({ timeMs: 4 }), append({ timeMs: 5 }), append({ timeMs: 6 })]);

  const segments = database.prepare('SELECT * FROM segment ORDER BY first').all();
  expect(segments.map((row) => Object.values(row).slice(1))).toEqual([
    [0, 0, 0, 1, 2, 2, 2, null],
    [2, 1, 2, 3, 4, 4, 3, null],
    [4, 2, 4, 4, 6, 6, 5, null],
    [6, 3, 6, 6, null, null, null, null],
  ]);
  const runs = database.prepare('SELECT base, "end" FROM run ORDER BY base').all();
  expect(runs.map((row) => Object.values(row))).toEqual([
    [0, 2],
    [2, 4],
    [4, 6],
    [6, 7],
  ]);
});

test('a run holds at most 256 KiB, unless a single chunk is larger', () => {
  const { database, writer } = openStore();
  writer.commit([100, 100, 100, 300, 1, 1].map((kib) => append({ batch: noisy(kib * KIB) })));

  const rows = database.prepare('SELECT base, length(chunks) / 1024 AS kib FROM run').all();
  expect(rows.map(({ base, kib }) => [base, kib])).toEqual([
    [0, 200],
    [2, 100],
    [3, 300],
    [4, 2],
  ]);
  const range = { streamId: idOf(1), from: at(0), end: at(6), bytesMax: 99 };
  expect(new LogReader(database).chunks.read(range)).toHaveLength(6);
});

function failureOf(work: () => unknown): StoreError {
  try {
    work();
  } catch (error) {
    if (error instanceof StoreError) return error;
    throw error;
  }
  throw new Error('it did not fail');
}
