/** Delayed messages on S3 and DynamoDB: lost responses, large bodies and the releasing publisher (PROTOCOL R12). */
import { describe, expect, test } from 'vitest';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { releasePublisher } from '../../../lib/stores/aws/publish/publisher-entry.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { TIMER_SHARDS } from '../../../lib/stores/aws/shared/table-key.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import {
  bodiesIn,
  heldIdOf,
  holding,
  releaseAt,
  several,
  type Wanted,
} from '../../contract/delayed/timer-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { idOf, publisherName } from '../../support/batches.ts';

const LOST = new StoreError('no answer', { kind: 'timeout', sideEffects: 'possible' });
const LARGE = 'x'.repeat(5_000);

const closed = (store: MemoryAws) => ({ ...store, close: async () => {} });
const bodies = (store: MemoryAws) => bodiesIn(closed(store), STREAM);
const release = (store: MemoryAws) => releaseAt(closed(store), 9_000);
const delayedObjects = (store: MemoryAws) =>
  store.objects.names().filter((name) => name.includes('/h/'));

async function openStream(): Promise<MemoryAws> {
  const store = openMemoryAws();
  await createStream(store);
  return store;
}

async function delay(store: MemoryAws, wanted: readonly Wanted[], rest: object = {}) {
  const { batch, delays } = holding(...wanted);
  const [outcome] = await publish(store, append(batch, { delays, ...rest }));
  return { outcome, ids: delays.map(({ id }) => id) };
}

/** Drops the response to the first write of messages, applied or not, and counts the attempts. */
function losing(takesEffect: boolean) {
  const sent = { count: 0 };
  const lose = async <Result>(write: () => Promise<Result>): Promise<Result> => {
    sent.count++;
    if (sent.count > 1) return await write();
    if (takesEffect) await write();
    throw LOST;
  };
  const layer = (table: Table): Table => ({
    ...table,
    put: (request, repeat) =>
      'b' in request.item ? lose(() => table.put(request, repeat)) : table.put(request, repeat),
    transact: (steps, token) => lose(() => table.transact(steps, token)),
  });
  return { sent, layer };
}

describe('a delayed publish whose response is lost', () => {
  test.each([
    ['one', several(1, 5_000), {}],
    ['several', several(3, 5_000), {}],
    ['mixed with immediate messages', [{ body: 'now' }, ...several(2, 5_000)], {}],
    [
      'from a named publisher',
      several(2, 5_000),
      { publisher: { name: publisherName('p'), ids: [1, 2] } },
    ],
  ])('P7: is confirmed when it was applied: %s', async (_name, wanted, rest) => {
    const store = await openStream();
    const { sent, layer } = losing(true);
    const { outcome } = await delay(store.another({ table: layer }), wanted, rest);
    expect(outcome?.kind).toMatch(/held|stored/);
    expect(sent.count).toBe(1);
    await release(store);
    expect(await bodies(store)).toEqual(wanted.map(({ body }) => body));
  });

  test.each([1, 3])(
    'P7: has an unknown outcome when %i unnamed messages are not found',
    async (count) => {
      const store = await openStream();
      const { sent, layer } = losing(false);
      const pending = delay(store.another({ table: layer }), several(count, 5_000));
      await expect(pending).rejects.toMatchObject({ sideEffects: 'possible' });
      expect(sent.count).toBe(1);
    },
  );

  test.each([
    ['mixed with an immediate message', [{ body: 'now' }, ...several(1, 5_000)], {}],
    [
      'from a named publisher',
      several(2, 5_000),
      { publisher: { name: publisherName('p'), ids: [1, 2] } },
    ],
  ])('P7: is retried when it was not applied: %s', async (_name, wanted, rest) => {
    const store = await openStream();
    const { sent, layer } = losing(false);
    await delay(store.another({ table: layer }), wanted, rest);
    expect(sent.count).toBe(2);
    await release(store);
    expect(await bodies(store)).toEqual(wanted.map(({ body }) => body));
  });
});

describe('large messages', () => {
  test('L13: of one request share an object, which is deleted with the last of them', async () => {
    const store = await openStream();
    const { ids } = await delay(store, [
      { body: `${LARGE}1`, dueMs: 5_000 },
      { body: 'small', dueMs: 5_001 },
      { body: `${LARGE}2`, dueMs: 5_002 },
      { body: `${LARGE}3`, dueMs: 20_000 },
    ]);
    expect(delayedObjects(store)).toHaveLength(1);
    const [first = heldIdOf(0, 0), , , last = heldIdOf(0, 0)] = ids;
    expect(await store.timers.cancel(first)).toBe(true);
    await release(store);
    expect(await bodies(store)).toEqual(['small', `${LARGE}2`]);
    expect(delayedObjects(store)).toHaveLength(1);
    expect(await store.timers.cancel(last)).toBe(true);
    expect(delayedObjects(store)).toEqual([]);
  });

  test('L12: are deleted with their target, and do not block the release', async () => {
    const store = await openStream();
    await delay(store, [{ body: LARGE, dueMs: 5_000 }]);
    await store.catalog.remove(STREAM, STREAM_ID);
    await store.maintenance.run(new AbortController().signal);
    expect(delayedObjects(store)).toEqual([]);
    const { released, failed, told } = await release(store);
    expect({ released, failed }).toEqual({ released: 1, failed: 0 });
    expect(told.map(({ dropped }) => dropped.target_deleted)).toEqual([1]);
  });
});

test('T13: a message is delayed for the current incarnation, despite a stale cache', async () => {
  const store = await openStream();
  const other = store.another();
  await delay(other, several(1, 5_000));
  await store.catalog.remove(STREAM, STREAM_ID);
  const again = { name: STREAM, streamId: idOf(9), settings: {}, createdMs: 1 };
  await store.catalog.create(again);
  expect((await delay(other, several(1, 5_000))).outcome).toMatchObject({ streamId: idOf(9) });
  await release(store);
  expect(await bodies(store)).toEqual(['m0']);
});

test('D9: the releasing publisher is never listed or evicted', async () => {
  const store = await openStream();
  await delay(store, several(1, 5_000));
  await release(store);
  for (let number = 0; number < 300; number++) {
    const publisher = { name: publisherName(`p${number}`), ids: [1] };
    await publish(store, append(['x'], { publisher }));
  }
  const page = { prefix: '', startAfter: '', limit: 1_000 };
  const names = (await store.log.listPublishers(STREAM_ID, page)).map(({ name }) => name);
  expect(names).toContain('p299');
  expect(names.filter((name) => !name.startsWith('p'))).toEqual([]);
  const shards = Array.from({ length: TIMER_SHARDS }, (_, shard) => releasePublisher(shard));
  const records = await Promise.all(shards.map((name) => store.log.publisher(STREAM_ID, name)));
  expect(records.map((record) => record?.highestId)).toContain(1);
});

test('a large batch keeps its bodies in one object, and is released whole', async () => {
  const store = await openStream();
  const texts = Array.from({ length: 99 }, (_, n) => `${n}`.padEnd([10, 3_000, 5_000][n % 3], 'x'));
  await delay(
    store,
    texts.map((body, at) => ({ body, dueMs: 4_900 + at })),
  );
  expect(store.table.costs.findLast(({ operation }) => operation === 'transact').writeUnits).toBe(
    200,
  );
  expect(delayedObjects(store)).toHaveLength(1);

  await release(store);
  expect(await bodies(store)).toEqual(texts);
  expect(delayedObjects(store)).toEqual([]);
});

test('a message stays pending while its new object is not readable', async () => {
  const store = await openStream();
  await delay(store, [{ body: LARGE, dueMs: 5_000 }]);
  await release(
    store.another({ objects: (objects) => ({ ...objects, getRange: async () => {} }) }),
  );

  await releaseAt(closed(store), 70_000);
  expect(await bodies(store)).toEqual([LARGE]);
});

test('L12 T13: a request that creates its stream again after a deletion uses a new id', async () => {
  const store = openMemoryAws();
  let isDeleted = false;
  const racing = store.another({
    table: (table): Table => ({
      ...table,
      async transact(steps, token) {
        const result = await table.transact(steps, token);
        if (isDeleted) return result;
        isDeleted = await store.catalog.remove(STREAM, STREAM_ID);
        await store.maintenance.run(new AbortController().signal);
        return result;
      },
    }),
  });

  const { outcome } = await delay(racing, several(2, 5_000), { createAs: STREAM_ID });

  expect(isDeleted).toBe(true);
  expect(outcome.streamId).not.toBe(STREAM_ID);
  await release(store);
  expect(await bodies(store)).toHaveLength(2);
});
