/** The cost of super streams. Streams that are not partitions pay nothing for them. */
import { expect, test } from 'vitest';
import { OPERATION_UNITS, sumUnits } from '../../../lib/cli/cost/operation-units.ts';
import { superStreamOf } from '../../contract/super-streams/super-stream-contract.ts';
import { idOf, streamName } from '../../support/batches.ts';
import {
  appendTo,
  type CountedStore,
  create,
  openCountedStore,
  openStream,
} from './counted-store.ts';

const UNITS = OPERATION_UNITS;
const EVERYTHING = { prefix: '', startAfter: '', limit: 1_000 };

async function openSuper(partitions: number) {
  const store = openCountedStore();
  const entry = superStreamOf('o', 1, { partitions });
  await store.superStreams.create(entry);
  return { store, entry };
}

const publish = ({ log, clock }: CountedStore, number: number) =>
  log.commit([appendTo({ clock }, { name: streamName(`o-${number}`) })]);

test.each([
  [1, 1],
  [3, 1],
  [24, 1],
  [25, 2],
  [1_000, 42],
])('SS1: %j partitions are created in %j transactions', async (partitions, transactions) => {
  const store = openCountedStore();
  const entry = superStreamOf('o', 1, { partitions });
  expect(await store.costOf(() => store.superStreams.create(entry))).toEqual(
    sumUnits([
      [UNITS.createSuperStream, 1],
      [UNITS.createPartitions, transactions],
      [UNITS.createPartition, partitions],
    ]),
  );
});

test('SS1: each partition is deleted like a stream', async () => {
  const { store, entry } = await openSuper(3);
  expect(await store.costOf(() => store.superStreams.remove(entry.name))).toEqual(
    sumUnits([
      [UNITS.deleteSuperStream, 1],
      [UNITS.tailRead, 3],
      [UNITS.deleteStream, 3],
    ]),
  );
});

test('SS1: a process looks a super stream up once, then publishes as to any stream', async () => {
  const { store, entry } = await openSuper(3);
  // The first publish of a stream opens its first segment.
  for (const number of [0, 1]) await publish(store, number);
  const other = store.another();
  expect(await other.costOf(() => publish(other, 0))).toEqual(
    sumUnits([
      [UNITS.publish, 1],
      [UNITS.firstContact, 1],
      [UNITS.findSuperStream, 1],
    ]),
  );
  expect(await other.costOf(() => publish(other, 1))).toEqual(
    sumUnits([
      [UNITS.publish, 1],
      [UNITS.firstContact, 1],
    ]),
  );
  expect(await other.costOf(() => publish(other, 1))).toEqual(UNITS.publish);
  expect(await other.costOf(() => other.superStreams.recall(entry.name))).toEqual(sumUnits([]));
});

test('SS1: listing partitions reads one super stream record, and other streams need none', async () => {
  const store = await openStream();
  const plain = await store.costOf(() => store.another().catalog.list(EVERYTHING));
  await store.superStreams.create(superStreamOf('o', 1, { partitions: 9 }));
  const cached = await store.costOf(() => store.catalog.list(EVERYTHING));
  const other = store.another();
  const first = await other.costOf(() => other.catalog.list(EVERYTHING));
  expect(first).toEqual(
    sumUnits([
      [cached, 1],
      [UNITS.findSuperStream, 1],
    ]),
  );
  await store.superStreams.remove(superStreamOf('o', 1).name);
  expect(await other.costOf(() => other.catalog.list(EVERYTHING))).toEqual(plain);
});

test.each([
  ['s', 0],
  ['s-', 0],
  ['s-01', 0],
  ['s-7', 1],
])('SS1: creating a stream called %j costs %j extra reads', async (name, lookups) => {
  const store = openCountedStore();
  const other = { name: streamName(name), streamId: idOf(3) };
  expect(await store.costOf(() => create(store, {}, other))).toEqual(
    sumUnits([
      [UNITS.createStream, 1],
      [UNITS.findReserved, lookups],
    ]),
  );
});
