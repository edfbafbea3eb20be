/** Maintenance on a versioned bucket, where deleted names still take up space in a listing. */
import { expect, test } from 'vitest';
import { horizonAt } from '../../../lib/stores/aws/streams/horizon.ts';
import { chunkObjectName } from '../../../lib/stores/format/object-key.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { START_MS } from '../../support/api.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOfSize } from '../../support/batches.ts';

const DAY_MS = 86_400_000;
const MESSAGES = 100;
const oldName = (n) =>
  chunkObjectName({ streamId: STREAM_ID, ulid: horizonAt(START_MS - DAY_MS + n) });

/** A stream whose objects follow 100 pages of delete markers. A page holds one name, and takes a second. */
async function openVersioned() {
  const names = new Set(Array.from({ length: 100 }, (_, n) => oldName(n)));
  let onList = () => {};
  const list = async ({ prefix, page = '' }) => {
    onList();
    await store.clock.advance(1_000);
    const next = [...names].sort().find((name) => name.startsWith(prefix) && name > page);
    return { names: store.objects.names().filter((name) => name === next), next };
  };
  const store = openMemoryAws({ objects: (objects) => ({ ...objects, list }) });
  store.objects.watch(({ name }) => names.add(name));
  await createStream(store, { segment_max_bytes: 1 });
  /** Runs out of time after `pagesMax` pages. Returns the number of pages listed. */
  async function maintain(pagesMax = 1_000) {
    const stop = new AbortController();
    let pages = 0;
    onList = () => ++pages === pagesMax && stop.abort();
    await store.maintenance.run(stop.signal);
    return pages;
  }
  /** Publishes enough for a listing position, trims all but the last chunk, and lets maintenance collect. */
  async function cycle(days, pagesMax) {
    for (const count of [10 * MESSAGES, MESSAGES])
      await publish(store, append(batchOfSize(count, 1)));
    await store.log.trim(STREAM_ID, (await store.log.tail(STREAM)).next - MESSAGES);
    await store.clock.advance(days * DAY_MS);
    return await maintain(pagesMax);
  }
  return { ...store, maintain, cycle };
}

test('collection skips the markers it has passed, but no chunk that it had to keep', async () => {
  const store = await openVersioned();
  expect(await store.cycle(1)).toBeGreaterThan(100);
  expect(await store.cycle(1)).toBeLessThan(20);
  expect(store.objects.names()).toHaveLength(1);
});

test('a weekly full pass collects a late upload before the listing position', async () => {
  const store = await openVersioned();
  await store.cycle(1);
  await store.objects.put(oldName(5), new Uint8Array(1));
  await store.cycle(4);
  expect(store.objects.names()).toContain(oldName(5));
  await store.cycle(4);
  expect(store.objects.names()).not.toContain(oldName(5));
});

test('a full pass that runs out of time continues in the next runs', async () => {
  const store = await openVersioned();
  await store.cycle(1);
  await store.objects.put(oldName(95), new Uint8Array(1));
  expect(await store.cycle(8, 50)).toBe(50);
  await store.maintain(50);
  await store.maintain(50);
  expect(store.objects.names()).toHaveLength(1);
});

test('a sweep continues over several runs, and keeps the tombstone until it is complete', async () => {
  const store = await openVersioned();
  await publish(store, append(['a']));
  await store.catalog.remove(STREAM, STREAM_ID);
  await store.clock.advance(8 * DAY_MS);
  const hasTombstone = () => store.table.items().some(({ k }) => k.S === 'X');
  for (let run = 0; run < 10 && hasTombstone(); run++) await store.maintain(50);
  expect(store.objects.names()).toEqual([]);
  expect(hasTombstone()).toBe(false);
});
