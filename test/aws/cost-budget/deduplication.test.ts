/** The cost of message deduplication: nothing when it is off, else a ring in the tail or separate items. */
import { describe, expect, test } from 'vitest';
import { OPERATION_UNITS } from '../../../lib/programs/cost/operation-units.ts';
import { batchWith } from '../../support/batches.ts';
import {
  appendTo,
  type CountedStore,
  openStream,
  publishEach,
  STREAM_ID,
} from './counted-store.ts';

const { publish } = OPERATION_UNITS;

const withCacheSize = (cache_size: number) => ({
  deduplication: { header: 'h', cache_size, cache_ttl: null },
});
const carrying = (...values: readonly (number | undefined)[]) => {
  const messages = values.map((h) => ['a message', h === undefined ? undefined : { h }] as const);
  return { batch: batchWith(...messages) };
};
const numbers = (count: number, first = 0) => Array.from({ length: count }, (_, n) => first + n);

/** Returns the units of one publish, without periodic work such as the spill of every 16th. */
async function costOfOne(store: CountedStore, values: readonly (number | undefined)[]) {
  return await store.costOf(() => store.log.commit([appendTo(store, carrying(...values))]));
}

test('headers cost nothing where the stream does not deduplicate', async () => {
  const store = await openStream();

  expect(await costOfOne(store, numbers(99))).toEqual(publish);
});

describe('a ring in the tail', () => {
  test.each([
    [1, 1],
    [30, 1],
    [60, 2],
    [127, 3],
  ])('with %i values, a publish of one more takes %i write units', async (before, writeUnits) => {
    const store = await openStream(withCacheSize(128));
    await publishEach(store, [carrying(...numbers(before))]);

    expect(await costOfOne(store, [1_000])).toEqual({ ...publish, writeUnits });
    expect(await costOfOne(store, [undefined])).toEqual({ ...publish, writeUnits });
  });

  test('never takes more than three write units, however many values arrive', async () => {
    const store = await openStream(withCacheSize(128));
    await publishEach(store, [carrying(...numbers(1_000))]);

    expect(await costOfOne(store, numbers(1_000, 1_000))).toEqual({ ...publish, writeUnits: 3 });
  });

  test('takes one read unit for a duplicate that this process has just stored', async () => {
    const store = await openStream(withCacheSize(128));
    await publishEach(store, [carrying(1)]);

    expect(await costOfOne(store, [1])).toEqual({
      puts: 0,
      gets: 0,
      writeUnits: 0,
      readUnits: 1,
    });
  });

  test('is removed with the setting, so the second publish after that takes one unit again', async () => {
    const store = await openStream(withCacheSize(128));
    await publishEach(store, [carrying(...numbers(128))]);
    await store.catalog.saveSettings(STREAM_ID, { settings: {}, expected: 1 });
    await publishEach(store, [carrying(1)]);

    expect(await costOfOne(store, [2])).toEqual(publish);
  });
});

describe('values with items of their own', () => {
  test.each([
    [1, 4],
    [2, 6],
    [99, 200],
  ])('%i in a publish take %i write units', async (count, writeUnits) => {
    const store = await openStream(withCacheSize(1_000));

    // One read per value, and one for the offsets that the messages got.
    const readUnits = count + 1;
    expect(await costOfOne(store, numbers(count))).toEqual({ ...publish, writeUnits, readUnits });
  });

  test('add no cost to a publish without a value', async () => {
    const store = await openStream(withCacheSize(1_000));
    await publishEach(store, [carrying(...numbers(99))]);

    expect(await costOfOne(store, [undefined])).toEqual(publish);
  });

  test('are removed for one unit each after eviction, and never accumulate', {
    tags: 'slow',
  }, async () => {
    const store = await openStream(withCacheSize(200));
    for (let first = 0; first < 4_950; first += 99) {
      await publishEach(store, [carrying(...numbers(99, first))]);
    }
    const { items } = await store.table.query({ k: `Y${STREAM_ID}`, limit: 10_000 });

    expect(items.length).toBeGreaterThan(200);
    expect(items.length).toBeLessThan(500);
    expect(await costOfOne(store, [4_949])).toMatchObject({ puts: 0, writeUnits: 0 });
  });
});
