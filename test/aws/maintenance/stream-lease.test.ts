/** A lease only avoids duplicate work. Correctness never depends on it. */
import { expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import type { Objects } from '../../../lib/stores/aws/shared/objects.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { STREAM_ID } from '../../contract/contract-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at } from '../../support/batches.ts';
import {
  collectAll,
  maintain,
  objectsOf,
  packAll,
  publishSegments,
  SOON_MS,
  walk,
} from '../segments/segment-steps.ts';

const LEASE_MS = 60_000;
const everyOffset = (count: number) => Array.from({ length: count }, (_, offset) => offset);

/** Two sealed segments, and a maintainer that is blocked at the first piece. */
async function openPacking() {
  const waiting = Promise.withResolvers<void>();
  const begun = Promise.withResolvers<void>();
  const slow = (objects: Objects): Objects => ({
    ...objects,
    async put(name, bytes) {
      if (name.includes('/s/')) {
        begun.resolve();
        await waiting.promise;
      }
      await objects.put(name, bytes);
    },
  });
  const store = openMemoryAws();
  await publishSegments(store, 41, { inSegment: 20 });
  await store.clock.advance(SOON_MS);
  const slowRun = maintain(store.another({ objects: slow }));
  await begun.promise;
  const finish = () => {
    waiting.resolve();
    return slowRun;
  };
  return { store, finish };
}

test('a second maintainer skips a leased stream, and returns later', async () => {
  const { store, finish } = await openPacking();
  const gets = store.objects.calls.get;
  expect(await maintain(store)).toMatchObject({ failed: 0 });
  expect(store.objects.calls.get).toBe(gets);
  await finish();
  expect(objectsOf(store, 'pieces')).toHaveLength(2);

  await store.clock.advance(LEASE_MS);
  await maintain(store);
  expect(objectsOf(store, 'pieces')).toHaveLength(2);
  // The chunks, one derived bundle and the pieces.
  expect(store.objects.calls.put).toBe(41 + 1 + 2);
});

/** The holder of the lease is interrupted at its first piece, and ends the lease when `end` is called. */
async function openEndingRun() {
  const store = openMemoryAws();
  await publishSegments(store, 41, { inSegment: 20 });
  await store.clock.advance(SOON_MS);
  const begun = Promise.withResolvers<void>();
  const interrupted = Promise.withResolvers<void>();
  const stop = new AbortController();
  const stuck = (objects: Objects): Objects => ({
    ...objects,
    put() {
      begun.resolve();
      return interrupted.promise;
    },
  });
  const run = store.another({ objects: stuck }).maintenance.run(stop.signal);
  await begun.promise;
  const end = () => {
    stop.abort();
    interrupted.reject(new Error('the run has ended'));
    return run;
  };
  return { store, end };
}

test('AS8: a function waits for the lease of a run that is about to end, and then packs', async () => {
  const { store, end } = await openEndingRun();
  const next = maintain(store.another({ memoryMb: 1_769 }));
  await store.clock.run(5_000);
  await end();
  await store.clock.run(1_000);

  expect(await next).toMatchObject({ failed: 0 });
  expect(objectsOf(store, 'pieces')).toHaveLength(2);
});

test('AS8: a function leaves a stream whose lease stays taken for 8 s', async () => {
  const { store, end } = await openEndingRun();
  const next = maintain(store.another({ memoryMb: 1_769 }));
  await store.clock.run(8_000);

  expect(await next).toMatchObject({ failed: 0 });
  expect(objectsOf(store, 'pieces')).toEqual([]);
  await end();
});

test('a maintainer whose lease expired does not overwrite what others packed', async () => {
  const { store, finish } = await openPacking();
  await maintain(store);
  await store.clock.advance(LEASE_MS + 1);
  expect(await maintain(store)).toMatchObject({ failed: 0 });
  const pieces = objectsOf(store, 'pieces');
  expect(pieces).toHaveLength(2);
  const segments = await segmentItems(store);

  expect(await finish()).toMatchObject({ failed: 0 });
  expect(await segmentItems(store)).toEqual(segments);
  expect(await walk(store.another(), 1_000)).toEqual(everyOffset(41));
  // Its own piece is unreferenced, and is collected.
  expect(objectsOf(store, 'pieces')).toHaveLength(3);
  await collectAll(store);
  await collectAll(store);
  expect(objectsOf(store, 'pieces')).toEqual(pieces);
  expect(await walk(store.another(), 1_000)).toEqual(everyOffset(41));
});

test('a maintainer that resumes after its piece id was fenced changes nothing', async () => {
  const { store, finish } = await openPacking();
  await maintain(store);
  await store.clock.advance(LEASE_MS + 1);
  await maintain(store);
  await collectAll(store);
  await collectAll(store);
  const segments = await segmentItems(store);

  await finish();
  expect(await segmentItems(store)).toEqual(segments);
  expect(await walk(store.another(), 1_000)).toEqual(everyOffset(41));
});

test('a maintainer that resumes after its piece was collected changes nothing', async () => {
  const waiting = Promise.withResolvers<void>();
  const begun = Promise.withResolvers<void>();
  const slow = (table: Table): Table => ({
    ...table,
    async transact(steps, token) {
      begun.resolve();
      await waiting.promise;
      return await table.transact(steps, token);
    },
  });
  const store = openMemoryAws();
  await publishSegments(store, 21, { inSegment: 20 });
  await store.clock.advance(SOON_MS);
  const slowRun = maintain(store.another({ table: slow }));
  await begun.promise;
  // A process that cannot pack anything itself.
  const blind = (objects: Objects): Objects => ({ ...objects, get: async () => undefined });
  const other = store.another({ objects: blind });
  await other.log.trim(STREAM_ID, at(1));
  await collectAll(other);
  expect(objectsOf(store, 'pieces')).toEqual([]);
  waiting.resolve();
  await slowRun;

  expect(await walk(store.another(), 1_000)).toEqual(everyOffset(21).slice(1));
});

test('a maintainer that fails releases its lease', async () => {
  const store = openMemoryAws();
  await publishSegments(store, 21, { inSegment: 20 });
  const failing = (objects: Objects): Objects => ({
    ...objects,
    put: () => Promise.reject(new StoreError('away', { kind: 'unavailable', sideEffects: 'none' })),
  });
  const unlucky = store.another({ objects: failing });
  await store.clock.advance(SOON_MS);
  expect(await maintain(unlucky)).toMatchObject({ failed: 1 });

  expect(await maintain(store)).toMatchObject({ failed: 0 });
  expect(objectsOf(store, 'pieces')).toHaveLength(1);
  await packAll(store);
});

function segmentItems({ table }: MemoryAws) {
  return table.items().filter(({ k }) => k && 'S' in k && k.S.startsWith('G'));
}
