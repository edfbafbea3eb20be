/** The cost of storing, reading and removing consumer offsets. None of these touches S3. */
import { expect, test } from 'vitest';
import { OPERATION_UNITS } from '../../../lib/cli/cost/operation-units.ts';
import { at, consumerName } from '../../support/batches.ts';
import { type CountedStore, openStream, publishTimes, STREAM_ID } from './counted-store.ts';

const {
  storeFirstOffset,
  storeOffset,
  findOffset,
  removeOffset,
  storeBeyondLimit,
  maintenancePass,
} = OPERATION_UNITS;
const C = consumerName('c');

async function openWithMessages(settings = {}) {
  const store = await openStream(settings);
  await publishTimes(store, 5);
  return store;
}

const save = (
  { consumers, clock }: CountedStore,
  { name = C, next = 1, kind = 'advance' as 'advance' | 'set' } = {},
) => consumers.save(STREAM_ID, name, { kind, next: at(next), nowMs: clock.nowMs() });

test.each(['c', 'x'.repeat(255)].map(consumerName))(
  'C6: the first offset of %s is a transaction over three items, and a later one is a write',
  async (name) => {
    const store = await openWithMessages();

    // A write that fails its condition is billed too.
    expect(await store.costOf(() => save(store, { name }))).toEqual(storeFirstOffset);
    expect(await store.costOf(() => save(store, { name, next: 2 }))).toEqual(storeOffset);
    expect(await store.costOf(() => save(store, { name, kind: 'set' }))).toEqual(storeOffset);
  },
);

test('C1: an ack at or below the stored offset is billed as a write', async () => {
  const store = await openWithMessages();
  await save(store, { next: 3 });

  expect(await store.costOf(() => save(store, { next: 3 }))).toEqual(storeOffset);
});

test('C4: an offset past the end is rejected after one read of the tail', async () => {
  const store = await openWithMessages();

  expect(await store.costOf(() => save(store, { next: 6 }))).toEqual({
    ...storeOffset,
    writeUnits: 0,
    readUnits: 1,
  });
});

test('C3: an offset is loaded by one read, and removed by a transaction', async () => {
  const store = await openWithMessages();
  await save(store);

  expect(await store.costOf(() => store.consumers.load(STREAM_ID, C))).toEqual(findOffset);
  expect(await store.costOf(() => store.consumers.remove(STREAM_ID, C))).toEqual(removeOffset);
});

test('C6: a first offset beyond the limit schedules a task that evicts one', async () => {
  const store = await openWithMessages({ consumer_limit: 1 });
  await save(store);
  await store.clock.advance(60_000);
  const name = consumerName('d');

  expect(await store.costOf(() => save(store, { name }))).toEqual(storeBeyondLimit);
  const sweep = await store.costOf(() => store.maintenance.run(new AbortController().signal));
  // Writes: the uptime, the limit, the removal with the counter, and the task item. Reads: the counter and all offsets.
  expect(sweep).toEqual({
    ...maintenancePass,
    writeUnits: 1 + 1 + 4 + 1,
    readUnits: sweep.readUnits,
  });
  expect(sweep.readUnits).toBeLessThan(3 * maintenancePass.readUnits);
});
