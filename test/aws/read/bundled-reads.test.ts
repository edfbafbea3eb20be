/** Readers and the packer count a flushed bundle as one object, and an unflushed one by its items. */
import { expect, test } from 'vitest';
import { WINDOW_OBJECTS } from '../../../lib/aws/read/read-window.ts';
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
  const items = watchRequests('get');
  const reader = store.another({ objects: gets.wrap, table: items.wrap });
  expect(await walk(reader, 1e6)).toEqual(OFFSETS);

  expect(items.peak).toBe(WINDOW_OBJECTS);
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
