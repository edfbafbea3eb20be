/** `delete_after` on a stage whose streams, bindings or delayed messages no run can read. */
import { expect, test } from 'vitest';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { encodeBinding } from '../../../lib/stores/aws/exchanges/exchange-item.ts';
import { batchOf, idOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';
import { createSlowRuns, HOUR_MS, MINUTE_MS, type SlowRuns } from './slow-runs.ts';

const EXPIRING = { delete_after: 5 * MINUTE_MS };
const LIVE = { kind: 'stream', name: 'live', id: idOf(16) };

/** The streams are due in the next run. */
async function countDown(runs: SlowRuns): Promise<void> {
  await runs.run(runs.sleep(MINUTE_MS));
  for (const _ of range(0, 6)) await runs.maintain();
}

/** Delays messages to the stream `live`, and copies their item in the partition. */
async function fillDelayed(runs: SlowRuns, partition: string, count: number): Promise<void> {
  const delay = { kind: 'after', ms: 24 * HOUR_MS };
  const delayed = range(0, count).map((index) => ({ index, field: 'delay_ms', delay }));
  const batch = batchOf(...delayed.map(() => 'm'));
  await publishMessages(runs.setUp, { stream: LIVE.name, batch, delayed });
  const item = (await runs.table.query({ k: partition })).items.at(-1);
  for (const at of range(0, 8_000)) await runs.put(partition, item.s.S + idOf(at), item);
}

async function fillBindings({ setUp, table }: SlowRuns): Promise<void> {
  const exchangeId = idOf(3);
  const settings = { type: 'direct', internal: false, autoDelete: false, arguments: {} };
  await setUp.exchanges.create({ name: 'e', exchangeId, settings, createdMs: 0 });
  for (const name of range(0, 8_000).map(idOf)) {
    const binding = {
      name,
      destination: LIVE,
      propertiesKey: name,
      routingKey: name,
      arguments: '{}',
    };
    await table.put({ item: encodeBinding(exchangeId, binding) }, 'repair');
  }
}

async function withDueStreams(): Promise<SlowRuns> {
  const runs = createSlowRuns();
  await runs.create(LIVE.name, LIVE.id);
  await runs.create('plain', idOf(1), EXPIRING);
  // After a change of settings, a stream's counts prove nothing.
  await runs.create('changed', idOf(32));
  await runs.setUp.catalog.saveSettings(idOf(32), { settings: EXPIRING, expected: 1 });
  await runs.run(runs.sleep(10_000));
  await runs.open().store.maintenance.run(new AbortController().signal);
  await countDown(runs);
  return runs;
}

test('T21: streams expire although no run can inspect all that are due', async () => {
  const runs = createSlowRuns();
  for (const at of range(1, 201)) await runs.create(`s${at}`, idOf(at), EXPIRING);
  await countDown(runs);
  expect(runs.keysOf('Rs')).toHaveLength(200);
  const get = async (key) => {
    if (key.k === 'Rs') await runs.sleep(6_000);
    return await runs.table.get(key);
  };
  for (const _ of range(0, 4))
    await runs.maintain(runs.open({ table: { ...runs.table, get } }).store);
  expect(runs.keysOf('Rs')).toEqual([]);
});

test.each([
  ['delayed messages', /^M0$/, (runs) => fillDelayed(runs, 'M0', 1)],
  ['bulks', /^bulks$/, (runs) => fillDelayed(runs, 'bulks', 200)],
  ['bindings', /^E0/, fillBindings],
])(
  'T22: a search of too many %s keeps only the streams that need it, until it fits',
  async (_, partitions, fill) => {
    const runs = await withDueStreams();
    await fill(runs);
    const { store } = runs.openSlow({ partitions, itemMs: 10 });

    const first = await runs.maintain(store);
    expect(runs.keysOf('Rs')).toEqual(['changed', 'live']);
    expect(runs.seen.errors).toEqual([expect.stringContaining('delete_after keeps')]);
    expect((await runs.maintain(store)).tookMs).toBe(0);

    while (runs.seen.errors.length === 1 && runs.clock.elapsedMs() < 2 * HOUR_MS)
      expect((await runs.maintain(store)).tookMs).toBeLessThan(first.tookMs / 2);
    expect(runs.seen.errors).toHaveLength(2);

    for (let run = 0; run < 61; run++) await runs.maintain();
    expect(runs.keysOf('Rs')).toEqual(['live']);
  },
);

test('T21: no further stream is inspected after the deadline', async () => {
  const runs = createSlowRuns();
  for (const at of range(1, 101)) await runs.create(`s${at}`, idOf(at), EXPIRING);
  await countDown(runs);
  const stop = new AbortController();
  let tails = 0;
  const get = (key) => {
    if (key.k.startsWith('T') && ++tails === 1) stop.abort();
    return runs.table.get(key);
  };
  await runs.run(runs.open({ table: { ...runs.table, get } }).store.maintenance.run(stop.signal));
  expect(stop.signal.aborted).toBe(true);
  expect(tails).toBeLessThan(50);
});

test('T22: a stream with many unfinished groups does not hold up the expiry of others', async () => {
  const runs = createSlowRuns();
  await runs.create('plain', idOf(1), EXPIRING);
  await runs.create('read', idOf(2), EXPIRING);
  await publishMessages(runs.setUp, { stream: 'read', batch: batchOf('m') });
  const declared = { principal: ANYONE, start: { position: { kind: 'first' } } };
  for (const at of range(0, 20))
    await declareGroup(runs.setUp, { stream: 'read', group: `g${at}` }, declared);
  await countDown(runs);

  await runs.maintain(runs.openSlow({ partitions: /^U/, itemMs: 5_000, itemsMax: 1 }).store);
  expect(runs.keysOf('Rs')).toEqual(['read']);
});

test.each([
  ['45 s in a function', 45_000, {}],
  ['two minutes on a server', 2 * MINUTE_MS, { maintainEveryMs: MINUTE_MS }],
])('T22: a search may take %s', async (_, ms, options) => {
  const runs = await withDueStreams();
  await fillDelayed(runs, 'M0', 1);
  const { store } = runs.openSlow({ partitions: /^M0$/, itemMs: ms / 8_000 }, options);
  await runs.run(store.maintenance.run(new AbortController().signal));
  expect(runs.keysOf('Rs')).toEqual(['live']);
});

test('T22: a long search that the deadline interrupts gives up in the next run', async () => {
  const runs = await withDueStreams();
  await fillDelayed(runs, 'M0', 1);
  const { store } = runs.openSlow({ partitions: /^M0$/, itemMs: 8 });
  for (const _ of range(0, 2)) {
    const stop = new AbortController();
    runs.clock.alarm(47_000, () => stop.abort());
    await runs.run(store.maintenance.run(stop.signal));
  }
  expect(runs.keysOf('Rs')).toEqual(['changed', 'live']);
});
