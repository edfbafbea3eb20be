/** Work that a throttled table interrupts continues where it stopped, and pays for no write twice (PROTOCOL R35). */
import { expect, onTestFinished, test, vi } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { loadEntries, putAbsentEntries } from '../../../lib/stores/aws/values/entry-items.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { bodiesIn, holding, releaseAt } from '../../contract/delayed/timer-steps.ts';
import { keyed } from '../../contract/publish/value-steps.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { interceptTable } from '../../simulation/scenarios/intercept.ts';
import { createApi, START_MS } from '../../support/api.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOf } from '../../support/batches.ts';
import { askFor, declareGroup, publishMany } from '../../support/groups/group-steps.ts';

const { signal } = new AbortController();
const names = (prefix, count) => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

/** Returns a function that opens an instance whose table takes only so many items of one kind of write. */
function rationed(store, isRationed?) {
  const written = [];
  const open = (ration) => {
    let left = ration;
    const interceptor = async ({ method, args: [request] }, send) => {
      const items = [request].flat().filter((one) => isRationed(method, one));
      if (items.length > left) throw unavailableError('throttled');
      left -= items.length;
      written.push(...items);
      return await send();
    };
    return store.another({ table: (table) => interceptTable(table, interceptor) });
  };
  return { open, written };
}

async function whileClockRuns({ clock }, work) {
  let isDone = false;
  const ending = work.finally(() => {
    isDone = true;
  });
  while (!isDone) await clock.run(250);
  return await ending;
}

test('a full journal is spilled by publishes that each get a few writes through', async () => {
  const store = openMemoryAws();
  await createStream(store);
  const isEntry = (method, { item }) => method === 'put' && item.p;
  const { open, written } = rationed(store, isEntry);
  const send = (instance, keys) => publish(instance, keyed(keys, { timeMs: START_MS }));
  // This many keys fill the journal of a tail whose refs are single messages. The last publish leaves such a ref.
  const starved = open(0);
  for (const key of names('a', 192)) await send(starved, [key]);
  await publish(store, append(batchOf('m'), { timeMs: START_MS }));

  for (let round = 0; round < 4; round++)
    await whileClockRuns(store, send(open(48), ['b']).catch(String));

  expect(written).toHaveLength(192);
  expect(await store.log.tail(STREAM)).toMatchObject({ next: 194 });
});

test('a throttled process spills a journal long before it is full', async () => {
  const store = openMemoryAws();
  await createStream(store);
  const { open } = rationed(store, (method, { item }) => method === 'put' && item.p);
  await publish(open(0), keyed(names('a', 50), { timeMs: START_MS }));
  await store.clock.advance(6_000);
  const throttled = store.another({ throttledMs: () => 0 });

  await whileClockRuns(store, publish(throttled, keyed(['b'], { timeMs: START_MS })));

  expect((await store.table.get(tailKey(STREAM))).vh.L).toHaveLength(1);
});

test('a continued spill replaces the item of a key that was used before', async () => {
  const table = createMemoryTable();
  const earlier = { hash: Buffer.from('hash'), position: 1, number: 0, expiresMs: 1_000 };
  const later = { ...earlier, position: 9, expiresMs: 9_000 };
  await putAbsentEntries(table, STREAM_ID, [earlier]);
  await putAbsentEntries(table, STREAM_ID, [earlier, later]);
  expect(await loadEntries(table, STREAM_ID, [later.hash])).toEqual([later]);
});

test.for([
  ['first', 6_000, 0, 1],
  ['later, in a stream that is only busy', 0, 0, 33],
  ['later, in a table that is not throttled', 6_000, Number.NEGATIVE_INFINITY, 33],
])('a publish spills a long tail %s', async ([, ageMs, throttledMs, refs]) => {
  const store = openMemoryAws();
  await createStream(store);
  const starved = rationed(store, (method, { item }) => method === 'put' && item.k.S[0] === 'I');
  const send = (instance) => publish(instance, append(batchOf('m'), { timeMs: START_MS }));
  for (let sent = 0; sent < 32; sent++) await send(starved.open(0));
  await store.clock.advance(ageMs);

  await send(store.another({ throttledMs: () => throttledMs }));

  expect((await store.table.get(tailKey(STREAM))).r.L).toHaveLength(refs);
});

test('an express flush deletes each item once', async () => {
  const store = openMemoryAws();
  await createStream(store, { storage_class: 'express' });
  for (const body of names('m', 96))
    await publish(store, append(batchOf(body), { timeMs: START_MS }));
  const { open, written } = rationed(store, (method) => method === 'deleteMany');

  for (const ration of [32, 96]) {
    await store.clock.advance(600_000);
    await open(ration).maintenance.run(signal);
  }

  expect(written).toHaveLength(96);
  expect(store.table.items().filter(({ k }) => k.S.startsWith('Z'))).toEqual([]);
});

test('a release of delayed messages deletes each item once', async () => {
  const store = openMemoryAws();
  await createStream(store);
  for (const body of names('m', 24)) {
    const { batch, delays } = holding({ body, dueMs: 5_000 });
    await publish(store, append(batch, { delays }));
  }
  const { open, written } = rationed(store, (method) => method === 'deleteMany');

  for (let round = 0; round < 3; round++) {
    const instance = open(12);
    await releaseAt(instance, 9_000);
    // Another process takes over only a plan that it has seen without progress.
    await store.clock.advance(2_000);
    await releaseAt(instance, 9_000);
  }

  expect([written.length, new Set(written.map(({ s }) => s)).size]).toEqual([24, 24]);
  expect(await bodiesIn(store, STREAM)).toEqual(names('m', 24));
});

async function receiveThrottled(settings, times) {
  const sent = [];
  let isReceiving = false;
  const table = interceptTable(createMemoryTable(), async ({ method, args: [request] }, send) => {
    if (isReceiving && method === 'update' && request.key.s === 'h')
      if (sent.push(request.isPerishable) <= times) throw unavailableError('throttled');
    return await send();
  });
  const aws = { table, objects: createMemoryObjects(), throttledMs: () => api.clock.elapsedMs() };
  const api = createApi({ store: 'aws', aws });
  onTestFinished(() => api.close());
  await publishMany(api, 2, String);
  await declareGroup(api, settings);
  isReceiving = true;
  const { status } = await whileClockRuns(api, askFor(api));
  return { status, sent, tookMs: api.clock.nowMs() - START_MS };
}

test.for([{ fairness: 'key' }, { ordering: 'key' }])(
  'with %j, a throttled claim is planned again instead of being sent again',
  async (settings) => {
    expect(await receiveThrottled(settings, 2)).toMatchObject({
      status: 200,
      sent: [true, true, true],
    });
  },
);

test('a receive that stays throttled fails within the 29 s of a gateway', async () => {
  const { status, tookMs } = await receiveThrottled({ ordering: 'key' }, Number.POSITIVE_INFINITY);
  expect(status).toBe(503);
  expect(tookMs).toBeLessThan(29_000);
});

test('a fair receive on another instance reads no open rows if the root counts none', async () => {
  const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
  const [first, second] = [0, 1].map(() => createApi({ store: 'aws', aws }));
  onTestFinished(() => Promise.all([first.close(), second.close()]));
  await publishMany(first, 4, String);
  await declareGroup(first, { fairness: 'key' });
  await askFor(first, { max: 1 });
  const rows = vi.spyOn(second.components.groups, 'rows');

  expect((await askFor(second, { max: 1 })).json().messages).toHaveLength(1);
  expect(rows).not.toHaveBeenCalled();
});
