/** The cost of deduplication values and idempotency keys. */
import { expect, test } from 'vitest';
import { deduplicationUsage } from '../../../lib/cli/cost/deduplication-usage.ts';
import { OPERATION_UNITS } from '../../../lib/cli/cost/operation-units.ts';
import { volumeOf } from '../../../lib/cli/cost/volume.ts';
import { parseWorkload } from '../../../lib/cli/cost/workload.ts';
import { batchWith, DIGEST } from '../../support/batches.ts';
import {
  appendTo,
  type CountedStore,
  openStream,
  publishEach,
  STREAM_ID,
} from './counted-store.ts';

const { publish, entryItem, removeEntryItem } = OPERATION_UNITS;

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

test.each([128, 1_000])(
  'in a cache of %i, a value adds a read, and a duplicate is only that',
  async (size) => {
    const store = await openStream(withCacheSize(size));

    expect(await costOfOne(store, [1])).toEqual({ ...publish, readUnits: 1 });
    expect(await costOfOne(store, [1])).toEqual({ puts: 0, gets: 0, writeUnits: 0, readUnits: 1 });
  },
);

test.each([
  [128, 1_000],
  [1_000, 99],
])(
  'a cache of %i that has taken %i values adds nothing to a publish without one',
  async (size, count) => {
    const store = await openStream(withCacheSize(size));
    await publishEach(store, [carrying(...numbers(count))]);

    expect(await costOfOne(store, [undefined])).toEqual(publish);
  },
);

test('a publish takes one unit again after the setting was removed', async () => {
  const store = await openStream(withCacheSize(128));
  await publishEach(store, [carrying(...numbers(128))]);
  await store.catalog.saveSettings(STREAM_ID, { settings: {}, expected: 1 });
  await publishEach(store, [carrying(1)]);

  expect(await costOfOne(store, [2])).toEqual(publish);
});

const withKeys = (...values: readonly number[]) => ({
  ...carrying(...values),
  idempotency: {
    kind: 'messages',
    keys: values.map((key, index) => ({ index, key: `${key}`, digest: DIGEST })),
  },
});

/** The mean units of a publish, once the cache is full. */
async function steadyUnits(settings, sending, batch) {
  const store = await openStream(settings);
  const requests = (count, first) =>
    numbers(count).map((at) => sending(...numbers(batch, first + at * batch)));
  for (const first of numbers(12)) await publishEach(store, [sending(...numbers(64, first * 64))]);
  const count = batch === 1 ? 128 : 32;
  const units = await store.costOf(() => publishEach(store, requests(count, 1_000)));
  return { writeUnits: units.writeUnits / count, readUnits: units.readUnits / count };
}

test.for(
  [1, 10, 99].flatMap((batch) => [
    [batch, { 'idempotency-keys': true }, entryItem.writeUnits],
    [batch, { deduplication: '128' }, 0],
    [batch, { deduplication: '200' }, entryItem.writeUnits + removeEntryItem.writeUnits],
  ]),
)('the bill for batches of %i with %j is within a fifth', async ([batch, flags, each]) => {
  const { workload } = parseWorkload({ ...flags, batch: `${batch}` });
  const { cacheSize } = workload;
  const plain = await steadyUnits({}, carrying, batch);
  const counted = await (cacheSize
    ? steadyUnits(withCacheSize(cacheSize), carrying, batch)
    : steadyUnits({}, withKeys, batch));

  for (const unit of ['writeUnits', 'readUnits']) {
    const billed = deduplicationUsage(workload).units[unit] / volumeOf(workload).publishes;
    expect(Math.abs((counted[unit] - plain[unit]) / billed - 1), unit).toBeLessThan(0.2);
  }
  expect((counted.writeUnits - plain.writeUnits) / batch - each).toBeLessThan(0.5);
});
