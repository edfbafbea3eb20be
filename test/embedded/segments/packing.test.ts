import { readdirSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { StoredChunk } from '../../../lib/ports/log-store.ts';
import { HistorySample } from '../../../lib/stores/embedded/maintenance/history-sample.ts';
import { MessageVerifier } from '../../../lib/stores/embedded/maintenance/verify-messages.ts';
import { BEGINNING } from '../../../lib/stores/embedded/segments/due-segments.ts';
import type { PieceRange } from '../../../lib/stores/embedded/segments/piece-table.ts';
import { SegmentFiles } from '../../../lib/stores/embedded/segments/segment-files.ts';
import { SegmentPacker } from '../../../lib/stores/embedded/segments/segment-packer.ts';
import { addSkipped } from '../../../lib/stores/embedded/segments/skipped-table.ts';
import { at, batchOf, batchOfSize } from '../../support/batches.ts';
import { noise } from '../../support/noise.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { openPackedStore, S, S_ID } from './packed-store.ts';

const MIB = 1024 * 1024;
const range = { streamId: S_ID, first: at(0), next: at(10) };

function openStore(pieceBytes?: number) {
  const folder = temporaryFolder();
  const store = openPackedStore(folder.path, pieceBytes);
  onTestFinished(() => {
    store.close();
    folder[Symbol.dispose]();
  });
  return { ...store, folder: folder.path };
}

type Store = ReturnType<typeof openStore>;

const bases = (chunks: readonly StoredChunk[]) => chunks.map(({ base }) => base);
const read = ({ reader }: Store, from: number, { end = 1e9, bytesMax = 1e9 } = {}) =>
  reader.chunks.read({ streamId: S_ID, from: at(from), end: at(end), bytesMax });
const runs = ({ database }: Store) =>
  database
    .prepare('SELECT base FROM run ORDER BY base')
    .all()
    .map(({ base }) => base);

/** Returns the damage that an audit finds, and accepts it. */
async function skipDamage({ database, files }: Store): Promise<string[]> {
  const found: string[] = [];
  await new MessageVerifier(database, files).verify({
    progress() {},
    damaged({ what }, stream, damage) {
      found.push(what);
      addSkipped(database, stream, damage);
    },
  });
  return found;
}

class WatchedFiles extends SegmentFiles {
  /** The first offsets of the finished files. */
  readonly finished: number[] = [];

  override finishNew(descriptor: number, piece: PieceRange): void {
    super.finishNew(descriptor, piece);
    this.finished.push(piece.first);
  }
}

describe('a packed segment', () => {
  test('T2: is read from its own files, which are named by their offsets', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 30 });
    store.publish([1, 2, 3, 4, 5, 6, 7]);
    const before = read(store, 0);

    expect(store.packAll()).toBe(2);
    store.sweepAll();
    expect(runs(store)).toEqual([6]);
    expect(read(store, 0)).toEqual(before);

    const names = [
      'segments/1/00000000000000000000-00000000000000000003',
      'segments/1/00000000000000000003-00000000000000000006',
    ];
    const bytes = names.map((name) => statSync(join(store.folder, name)).size);
    const query = { streamId: S_ID, from: at(0), limit: 9 };
    expect(store.reader.segments(query)).toMatchObject([
      { state: 'packed', objects: [{ start: 0, end: 3, name: names[0], bytes: bytes[0] }] },
      { state: 'packed', objects: [{ start: 3, end: 6, name: names[1], bytes: bytes[1] }] },
      { state: 'active', objects: [] },
    ]);
    expect(readdirSync(join(store.folder, 'segments/1'))).toHaveLength(2);
  });

  // A few KiB of compressed runs can decode to a whole segment.
  test('T2: writes each piece before it decodes the next', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 3 * MIB });
    store.publish([1, 2, 3, 4], MIB);
    store.database.exec('UPDATE run SET chunks = zeroblob(length(chunks)) WHERE base = 2');
    const files = new WatchedFiles(store.folder);
    const packer = new SegmentPacker(store.database, { files, pieceBytes: 1 });

    expect(() => packer.pack({ stream: 1, first: 0, end: 3 })).toThrow('chunk at 2');
    expect(files.finished).toEqual([0, 1]);
  });

  test('FD50: a trim that passes the packer is no damage, and the rest is packed later', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 4 * MIB });
    for (let n = 0; n < 5; n++)
      store.writer.commit([{ stream: S, batch: batchOf(noise(MIB)), timeMs: n }]);
    const freeBuffers = () => {
      store.writer.trim(S_ID, at(2));
      store.sweepAll();
    };
    const files = new SegmentFiles(store.folder);
    const packer = new SegmentPacker(store.database, { files, pieceBytes: MIB, freeBuffers });

    expect(packer.pack({ stream: 1, first: 0, end: 4 })).toBeUndefined();
    expect(store.packAll()).toBe(1);
    expect(bases(read(store, 2))).toEqual([2, 3, 4]);
  });

  test('FD50: a trim removes the files that it passes, and keeps the one that it enters', () => {
    const store = openStore(2 * MIB);
    store.create({ segment_max_bytes: 4 * MIB });
    for (let n = 0; n < 5; n++)
      store.writer.commit([{ stream: S, batch: batchOf(noise(MIB)), timeMs: n }]);
    store.packAll();

    store.writer.trim(S_ID, at(3));
    store.sweepAll();

    expect(readdirSync(join(store.folder, 'segments/1')).map((name) => name.at(-1))).toEqual(['4']);
    expect(bases(read(store, 3))).toEqual([3, 4]);
  });

  test('FD50: a trim removes the files that were packed before it, and saved after it', () => {
    const store = openStore(2 * MIB);
    store.create({ segment_max_bytes: 4 * MIB });
    for (let n = 0; n < 5; n++)
      store.writer.commit([{ stream: S, batch: batchOf(noise(MIB)), timeMs: n }]);
    const segment = store.due.toPack(BEGINNING)!;
    const pieces = store.pack(segment);
    store.writer.trim(S_ID, at(3));
    store.sweepAll();

    store.writer.savePacked({ ...segment, pieces });
    store.sweepAll();

    expect(readdirSync(join(store.folder, 'segments/1')).map((name) => name.at(-1))).toEqual(['4']);
    expect(bases(read(store, 3))).toEqual([3, 4]);
  });

  test('FD2: a damaged index stays accepted after a trim into its file', async () => {
    const store = openStore();
    store.create({ segment_max_bytes: 30 });
    store.publish([1, 2, 3, 4]);
    store.packAll();
    const file = store.files.pathOf({ stream: 1, first: 0, end: 3 });
    truncateSync(file, statSync(file).size - 1);
    expect(await skipDamage(store)).toHaveLength(1);

    store.writer.trim(S_ID, at(1));
    store.sweepAll();

    expect(bases(read(store, 1, { end: 3 })).at(-1)).toBe(2);
    expect(await skipDamage(store)).toEqual([]);
  });

  test('FD2: a damaged chunk stays accepted until a trim passes its run', async () => {
    const store = openStore();
    store.create({ segment_max_bytes: 30 });
    const append = { stream: S, batch: batchOfSize(1, 10), timeMs: 1 };
    store.writer.commit([append, { ...append, timeMs: 2 }]);
    store.publish([3, 4]);
    expect(runs(store)).toEqual([0, 2, 3]);
    store.database.exec(
      `UPDATE run SET chunks = unhex('FFFF' || substr(hex(chunks), 5)) WHERE base = 0`,
    );
    expect(await skipDamage(store)).toHaveLength(1);

    for (const [before, packed] of [
      [1, 0],
      [2, 1],
    ]) {
      store.writer.trim(S_ID, at(before));
      store.sweepAll();
      expect(store.packAll()).toBe(packed);
    }
  });

  test('T14: sampling ignores a trimmed file whose row still exists', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 30 });
    store.publish([1, 2, 3, 4]);
    store.packAll();

    store.writer.trim(S_ID, at(3));
    store.files.remove({ stream: 1, first: 0, end: 3 });

    expect(new HistorySample(store.database, store.files).error()).toBeUndefined();
  });

  test('T2: reads the same at every step of removing its runs', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 6_000 });
    store.publish(Array.from({ length: 700 }, (_, n) => n));
    const before = read(store, 0);
    store.packAll();

    // Each step removes 256 runs, so the first ends in the middle of the segment.
    do {
      expect(read(store, 0)).toEqual(before);
      expect(bases(read(store, 250, { end: 600 }))).toEqual(bases(before).slice(250, 600));
    } while (store.writer.sweep());
    expect(runs(store)).toHaveLength(100);
  });

  test('T2: takes several files when it is large, and pages span them', () => {
    const store = openStore(2 * MIB);
    store.create({ segment_max_bytes: 8 * MIB });
    const batch = batchOf(noise(MIB));
    for (let n = 0; n < 9; n++) store.writer.commit([{ stream: S, batch, timeMs: n }]);
    const before = read(store, 0);
    expect(store.packAll()).toBe(1);
    store.sweepAll();

    const [segment] = store.reader.segments({ streamId: S_ID, from: at(0), limit: 1 });
    expect(segment?.objects.map(({ start, end }) => [start, end])).toEqual([
      [0, 2],
      [2, 4],
      [4, 6],
      [6, 8],
    ]);
    expect(read(store, 0)).toEqual(before);
    expect(bases(read(store, 1, { end: 3 }))).toEqual([1, 2]);
    expect(bases(read(store, 3, { bytesMax: 2 * MIB }))).toEqual([3, 4]);
    expect(bases(read(store, 7))).toEqual([7, 8]);
  });

  test('T2: leaves its neighbours unpacked, and pages span runs and files', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 30 });
    store.publish([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    const before = read(store, 0);
    const second = { stream: 1, first: 3, end: 6 };
    const pieces = store.pack({ ...second, dueMs: 0 });
    expect(store.writer.savePacked({ ...second, pieces })).toBe(true);
    store.sweepAll();

    expect(runs(store)).toEqual([0, 1, 2, 6, 7, 8, 9]);
    expect(read(store, 0)).toEqual(before);
    for (const from of [2, 3, 5, 6]) {
      expect(bases(read(store, from, { bytesMax: 20 }))).toEqual([from, from + 1]);
    }
    expect(store.reader.chunks.findTime({ ...range, timeMs: 4 })).toBe(3);
    expect(store.reader.chunks.findTime({ ...range, timeMs: 7 })).toBe(6);
  });

  test('T2: is packed in the order of sealing, across all streams', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 10 });
    store.publish([5, 6]);
    store.publish([1, 8, 7, 9]);
    const { database, due } = store;

    expect(database.prepare('SELECT count(*) AS n FROM segment').get()).toEqual({ n: 6 });
    expect(due.toPack(BEGINNING)).toMatchObject({ first: 0, end: 1 });
    expect(due.toPack({ dueMs: 6, stream: 1, first: 1 })).toMatchObject({ first: 2, dueMs: 8 });
  });

  test('T13: is discarded without leaving a file when its stream was deleted', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 10 });
    store.publish([1, 2]);
    const segment = store.due.toPack(BEGINNING);
    if (segment === undefined) throw new Error('nothing to pack');
    const pieces = store.pack(segment);
    store.writer.remove(S, S_ID);

    expect(store.writer.savePacked({ ...segment, pieces })).toBe(false);
    store.sweepAll();
    expect(store.pack(segment)).toEqual([]);
    expect(readdirSync(join(store.folder, 'segments'))).toEqual(['1', 'store-id']);
    expect(readdirSync(join(store.folder, 'segments/1'))).toEqual([]);
  });

  test('T13: is discarded without an error when its stream is deleted during the write', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 10 });
    store.publish([1, 2]);
    const { files } = store;
    const finishNew = files.finishNew.bind(files);
    files.finishNew = (descriptor, piece) => {
      store.writer.remove(S, S_ID);
      store.sweepAll();
      finishNew(descriptor, piece);
    };

    expect(store.pack({ stream: 1, first: 0, end: 1, dueMs: 0 })).toEqual([]);
    expect(readdirSync(join(store.folder, 'segments'))).toEqual(['store-id']);
  });

  test('T2: is not packed once it is dropped, even before its removal', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 10 });
    store.publish([1, 2, 3]);
    store.writer.trim(S_ID, at(1));

    expect(store.due.toPack(BEGINNING)).toMatchObject({ first: 1, end: 2 });
  });

  test('T2: leaves no files when packing fails halfway', () => {
    const store = openStore(MIB);
    store.create({ segment_max_bytes: 4 * MIB });
    const batch = batchOf(noise(MIB));
    for (let n = 0; n < 5; n++) store.writer.commit([{ stream: S, batch, timeMs: n }]);
    store.database.exec('DELETE FROM run WHERE base = 2');

    expect(() => store.packAll()).toThrow('messages from 2 are missing');
    expect(readdirSync(join(store.folder, 'segments/1'))).toEqual([]);
  });

  test('T2 T12: omits the beginning that a purge has dropped', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 50 });
    store.publish([1, 2]);
    store.writer.trim(S_ID, 'next');
    store.sweepAll();
    store.publish([3, 4, 5, 6]);
    expect(runs(store)).toEqual([2, 3, 4, 5]);
    store.writer.trim(S_ID, at(3));

    expect(store.packAll()).toBe(1);
    store.sweepAll();
    expect(runs(store)).toEqual([5]);
    expect(bases(read(store, 3))).toEqual([3, 4, 5]);
    expect(store.reader.usage(S_ID)).toMatchObject({
      bytes: 60,
      oldestMs: 4,
      oldest: { first: 0, end: 5, state: 'packed', objects: [{ start: 3, end: 5 }] },
    });
  });

  test('T2: is not packed when a retained run is missing', () => {
    const store = openStore();
    store.create({ segment_max_bytes: 30 });
    store.publish([1, 2, 3, 4]);
    store.database.exec('DELETE FROM run WHERE base = 1');

    expect(() => store.packAll()).toThrow('messages from 1 are missing');
    expect(readdirSync(join(store.folder, 'segments/1'))).toEqual([]);
  });
});

const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('publish' as const),
      counts: fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 1, maxLength: 4 }),
      timeMs: fc.nat(1_000),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('trim' as const), back: fc.nat(60) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('retain' as const), length: fc.nat(80) }) },
  { weight: 3, arbitrary: fc.constant({ kind: 'pack' as const }) },
  { weight: 3, arbitrary: fc.constant({ kind: 'sweep' as const }) },
);

type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** Applies a step. Both stores get the same steps. */
function perform({ writer, reader }: Store, nextStep: Step): void {
  switch (nextStep.kind) {
    case 'publish':
      writer.commit(
        nextStep.counts.map((count) => ({
          stream: S,
          batch: batchOf(...Array.from({ length: count }, (_, n) => `${n}`)),
          timeMs: nextStep.timeMs,
        })),
      );
      break;
    case 'trim':
      writer.trim(S_ID, at(Math.max(0, (reader.tail(S)?.next ?? 0) - nextStep.back)));
      break;
    case 'retain': {
      const expected = reader.tail(S)?.revision ?? 0;
      const settings = { segment_max_bytes: 12, max_length: nextStep.length };
      writer.saveSettings(S_ID, { settings, expected, nowMs: 0 });
      writer.retain(S_ID, 0);
      break;
    }
    default:
  }
  reader.clearCaches();
}

function observe({ reader }: Store) {
  const state = reader.tail(S);
  if (state === undefined) throw new Error('the stream is gone');
  const { first, next } = state;
  const froms = Array.from({ length: 8 }, (_, n) => first + Math.floor(((next - first) * n) / 8));
  return {
    state,
    usage: reader.usage(S_ID),
    pages: froms.flatMap((from) =>
      [1, 9, 1e9].map((bytesMax) =>
        reader.chunks.read({ streamId: S_ID, from: at(from), end: next, bytesMax }),
      ),
    ),
    dropped: reader.chunks.read({
      streamId: S_ID,
      from: at(Math.max(0, first - 1)),
      end: next,
      bytesMax: 1,
    }),
    times: Array.from({ length: 12 }, (_, n) =>
      reader.chunks.findTime({ streamId: S_ID, first, next, timeMs: n * 100 }),
    ),
  };
}

const asSealed = (seen: ReturnType<typeof observe>) => {
  const { oldest } = seen.usage;
  if (oldest?.state !== 'packed') return seen;
  return { ...seen, usage: { ...seen.usage, oldest: { ...oldest, state: 'sealed', objects: [] } } };
};

test('T2 T11: packing and removal never change the results of reads', async () => {
  let pagesOfPacked = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 60 }), (steps) => {
      const [packed, plain] = [openStore(), openStore()];
      packed.create({ segment_max_bytes: 12 });
      plain.create({ segment_max_bytes: 12 });
      for (const nextStep of steps) {
        perform(packed, nextStep);
        perform(plain, nextStep);
        if (nextStep.kind === 'pack') packed.packAll();
        if (nextStep.kind === 'sweep') packed.writer.sweep();
        const seen = observe(packed);
        if (seen.usage.oldest?.state === 'packed') pagesOfPacked++;
        expect(asSealed(seen)).toEqual(observe(plain));
        expect(packed.lost).toEqual([]);
      }
    }),
    { numRuns: 25 },
  );
  expect(pagesOfPacked).toBeGreaterThan(50);
});
