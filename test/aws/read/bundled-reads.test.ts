/** Readers and the packer count a flushed bundle as one object, and read unflushed items in batches. */
import { expect, test } from 'vitest';
import { ChunkReader } from '../../../lib/stores/aws/read/chunk-reader.ts';
import { refsBefore } from '../../../lib/stores/aws/streams/stream-index.ts';
import { STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { watchRequests } from '../../support/aws/watch-requests.ts';
import {
  HOUR_MS,
  maintain,
  objectsOf,
  packAll,
  publishMore,
  publishSegments,
  walk,
} from '../segments/segment-steps.ts';

const BUNDLES = 24;
const COUNT = 32 * BUNDLES;
const OFFSETS = [...Array(COUNT).keys()];

/** The first `flushed` messages are in bundles, and the flush of the others is late. */
async function openHistory(flushed: number) {
  const store = openMemoryAws();
  await publishSegments(store, flushed, { inSegment: COUNT, storage_class: 'express' });
  await store.clock.advance(HOUR_MS);
  await maintain(store);
  await publishMore(store, COUNT - flushed);
  await store.clock.advance(HOUR_MS);
  return store;
}

test('a page requests all its bundles at once, after two queries of the index', async () => {
  const store = await openHistory(COUNT);
  const gets = watchRequests('get');
  const queries = watchRequests('query');
  const reader = store.another({ objects: gets.wrap, table: queries.wrap });
  expect(await walk(reader, 1e6)).toEqual(OFFSETS);

  expect([gets.calls.length, gets.peak, queries.calls.length]).toEqual([BUNDLES, BUNDLES, 2]);
});

test('after a late flush, table reads stay within the window, and no bundle is tried twice', async () => {
  const store = await openHistory(64);
  const gets = watchRequests('get');
  const items = watchRequests('getMany');
  const reader = store.another({ objects: gets.wrap, table: items.wrap });
  expect(await walk(reader, 1e6)).toEqual(OFFSETS);

  expect([items.calls.length, items.peak]).toEqual([BUNDLES - 2, 4]);
  expect(gets.calls.length).toBeLessThanOrEqual(BUNDLES);
});

test('a process requests no bundle for chunks that it has cached', async () => {
  const store = await openHistory(COUNT);
  const before = store.objects.calls.get;
  expect(await walk(store, 1e6)).toEqual(OFFSETS);

  expect(store.objects.calls.get).toBe(before);
});

test('a piece takes four times as many bundled refs as objects, and can end inside a bundle', async () => {
  const store = await openHistory(COUNT);
  await publishMore(store, 1);
  await packAll(store.another({ packing: { pieceBytes: 1e9, pieceObjectsMax: 50 } }));

  expect(objectsOf(store, 'pieces')).toHaveLength(Math.ceil(COUNT / 200));
  expect(await walk(store.another(), 1e6)).toEqual([...OFFSETS, COUNT]);
});

async function openUnflushed() {
  const store = openMemoryAws();
  await publishSegments(store, COUNT, { inSegment: COUNT, storage_class: 'express' });
  return store;
}

test.for([
  ['nothing', () => Number.NEGATIVE_INFINITY],
  ['only writes', (only) => (only ? Number.NEGATIVE_INFINITY : 0)],
])(
  'T18: if the table throttles %s, items are read 64 at a time, and once for concurrent readers',
  async ([, throttledMs]) => {
    const batches = watchRequests('getMany');
    const reader = (await openUnflushed()).another({ table: batches.wrap, throttledMs });

    expect(await Promise.all([walk(reader, 1e6), walk(reader, 1e6)])).toEqual([OFFSETS, OFFSETS]);
    expect(batches.calls.map(([keys]) => keys.length)).toEqual(Array(COUNT / 64).fill(64));
  },
);

test('T18: once the table throttles a read, the rest of a page takes two items at a time', async () => {
  const store = await openUnflushed();
  let throttledMs = Number.NEGATIVE_INFINITY;
  const batches = watchRequests('getMany', () => {
    throttledMs = store.clock.elapsedMs();
  });
  const items = watchRequests('get');
  const reader = store.another({
    table: (table) => items.wrap(batches.wrap(table)),
    throttledMs: () => throttledMs,
  });

  expect(await walk(reader, 1e6)).toEqual(OFFSETS);
  expect([batches.calls.length, items.peak]).toEqual([2, 2]);
});

test('T18: items that are flushed before their batch arrives are read from their bundles', async () => {
  const store = await openUnflushed();
  let flushing: Promise<unknown> | undefined;
  const table = (plain) => ({
    ...plain,
    async getMany(keys) {
      flushing ??= store.clock.advance(HOUR_MS).then(() => maintain(store));
      await flushing;
      return await plain.getMany(keys);
    },
  });
  const gets = watchRequests('get');

  expect(await walk(store.another({ table, objects: gets.wrap }), 1e6)).toEqual(OFFSETS);
  expect(gets.calls).toHaveLength(BUNDLES);
});

test('T18 O16: a lost express bundle is an error', async () => {
  const store = await openHistory(COUNT);
  await store.objects.deleteMany(objectsOf(store, 'chunks').slice(0, 1));
  const range = { streamId: STREAM_ID, from: 0, end: COUNT, bytesMax: 1e6 };

  await expect(store.another().log.readChunks(range)).rejects.toThrow(
    /-32 of messages .* is missing/,
  );
});

test('T18: a damaged item fails at its own ref, and not at the start of its batch', async () => {
  const store = await openUnflushed();
  const item = store.table
    .items()
    .filter(({ k, b }) => k.S.startsWith('Z') && b)
    .toSorted((one, other) => one.s.S.localeCompare(other.s.S))[10];
  await store.table.put({ item: { ...item, b: { B: Uint8Array.of(1) } } }, 'repair');
  const refs = await refsBefore(store.table, STREAM_ID, 0);
  const chunks = new ChunkReader({ ...store, throttledMs: () => Number.NEGATIVE_INFINITY });
  const loading = chunks.loadAll(STREAM_ID, refs);
  for (const ref of refs.slice(0, 10)) expect((await loading.next()).value[0]).toBe(ref);

  await expect(loading.next()).rejects.toMatchObject({ kind: 'corrupt' });
});
