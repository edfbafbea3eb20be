/** Operations on messages that wait for their turn, of which most are in the rows of their lines. */
import { describe, expect, test } from 'vitest';
import { loadGroup, queueReference } from '../../../lib/services/groups/load-group.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import {
  cycle,
  distinct,
  FAIR,
  keysIn,
  offsetsIn,
  withTenants,
} from '../../support/groups/tenant-steps.ts';
import { elapse, ok } from '../../support/queues/queue-steps.ts';

fileInProcess('its hand on the clock');

const range = (first, end) => Array.from({ length: end - first }, (_, at) => first + at);
const ascending = (offsets) => offsets.toSorted((a, b) => a - b);

/** Offsets 2 to 399 wait. */
async function withParked(store, kind, settings = {}) {
  const steps = await withTenants({ store, kind }, { ...FAIR, ...settings });
  const reference = kind === 'queue' ? queueReference('jobs') : { stream: 'jobs', group: 'g' };
  const state = async () => (await loadGroup(steps.api.components, reference)).state;
  await steps.publish(cycle('ab', 400).map((key) => ({ key, routing_key: key })));
  await steps.finish();
  await elapse(steps.api, 251);
  await steps.finish();
  expect((await state()).totals.inLines).toBeGreaterThan(250);
  return { ...steps, state };
}

describe.each(STORES)('%s', (store) => {
  test('K6: a queue counts them as ready, and gets, discards and purges them by age', async () => {
    const { describe, post, state, drain } = await withParked(store, 'queue');

    expect(await describe()).toMatchObject({ depth: 398, ready: 398, retrying: 0 });
    expect(offsetsIn(await post('get', { max: 200, mode: 'remove' }))).toEqual(range(2, 202));
    await post('discard', { offsets: [300] });
    expect((await describe()).top_keys).toMatchObject([{ waiting: 99 }, { key: 'a', waiting: 98 }]);
    expect(await post('purge')).toEqual({ purged: 197 });
    expect(await drain()).toEqual([]);
    expect((await state()).totals).toMatchObject({ parked: 0, inLines: 0 });
    expect(await describe()).toMatchObject({ depth: 0, oldest: null, top_keys: [] });
  });

  test('K6: a length limit drops the oldest', async () => {
    const { change, drain } = await withParked(store, 'queue');
    await change({ max_length: 10 });

    expect(await drain()).toEqual(range(390, 400));
  });

  test('K6: they expire', async () => {
    const { api, publish, drain } = await withParked(store, 'queue', { message_ttl: '10s' });
    await elapse(api, 5_000);
    await publish('a');
    await elapse(api, 5_000);

    expect(await drain()).toEqual([400]);
  });

  test('K6: a key takes its turn after the messages around it expired', async () => {
    const { api, publish, finish, drain } = await withTenants({ store, kind: 'queue' }, FAIR);
    const flood = cycle(['a', { key: 'x', properties: { expiration: '1000' } }], 2_000);
    await publish([...flood, 'b', ...flood]);
    await elapse(api, 1_000);
    let keys = '';
    for (let turn = 0; turn < 12; turn++) {
      keys += keysIn(await finish());
      await elapse(api, 251);
    }

    expect(keys).toContain('b');
    expect(await drain(500)).toHaveLength(2_001 - 12);
  });

  test('K4 K7: all keys of a large release take turns, under a limit that is set later', async () => {
    const { publish, receive, post, change, describe } = await withTenants(
      { store, kind: 'queue' },
      {},
    );
    await publish([...cycle('a', 200), 'b']);
    await post('release', { claim: (await receive(201)).claim });
    await change({ max_in_flight_per_key: 2 });

    expect(offsetsIn(await receive(10))).toEqual([0, 1, 200]);
    expect(await describe()).toMatchObject({ depth: 201, top_keys: [{ waiting: 198 }, {}] });
  });

  test('K6: in a group they are lag and no deliveries, and hold `committed`', async () => {
    const { api, path, source, describe, finish } = await withParked(store, 'group');
    const committed = 2 + (await finish(500)).messages.length;

    expect(committed).toBeLessThan(300);
    expect(await describe()).toMatchObject({
      committed,
      ready: 0,
      lag: { messages: 400 - committed },
    });
    expect((await ok(api, `GET ${path}/deliveries`)).items).toEqual([]);
    const [{ messages }] = (await ok(api, `GET ${source}/trace?offsets=300`)).items;
    expect(messages).toEqual([{ offset: 300, state: 'waiting' }]);
  });

  test('K6: a seek passes them, and a trim counts them as dropped', async () => {
    const sought = await withParked(store, 'group');
    await sought.post('seek', { from: 390 });
    const trimmed = await withParked(store, 'group');
    await ok(trimmed.api, `POST ${trimmed.source}/trim`, { before: 390 });

    expect(await sought.drain()).toEqual(range(390, 400));
    expect((await sought.state()).totals.parked).toBe(0);
    expect(await trimmed.drain()).toEqual(range(390, 400));
    expect(await trimmed.describe()).toMatchObject({ dropped: 388, committed: 400 });
  });

  test('K6: a changed filter applies to them', async () => {
    const { change, drain, describe } = await withParked(store, 'group');
    await change({ routing_key_globs: ['b'] });

    expect(ascending(await drain())).toEqual(range(2, 400).filter((at) => at % 2 === 1));
    expect(await describe()).toMatchObject({ committed: 400 });
  });

  test.each([
    ['queue', { single_active_consumer: true }],
    ['group', { ordering: 'key' }],
  ])('K7: a %s takes another order once its lines are drained', async (kind, order) => {
    const { change, drain, state, publish, turns } = await withParked(store, kind);
    await change({ fairness: 'none' });

    expect((await change(order)).json()).toMatchObject({
      status: 409,
      field: Object.keys(order)[0],
    });
    expect(ascending(await drain())).toEqual(range(2, 400));
    expect(await state()).not.toHaveProperty('turns');
    await publish('aab');
    expect(await turns(3)).toBe('aab');
    expect((await change(order)).status).toBe(200);
  });

  test('K7: a new limit applies to the backlog, and does not count earlier claims', async () => {
    const { publish, receive, change } = await withTenants({ store, kind: 'queue' }, {});
    await publish('aaaaabb');
    await receive(2);
    await change({ max_in_flight_per_key: 1 });

    expect(keysIn(await receive(10))).toBe('ab');
  });
});

test('K6: the backlog of many keys expires in a few writes', async () => {
  const { api, publish, finish, drain, state } = await withParked('embedded', 'queue', {
    message_ttl: '1m',
  });
  await publish(cycle(distinct(40), 2_000));
  for (let scans = 0; scans < 8; scans++) {
    await elapse(api, 251);
    await finish();
  }
  const before = await state();
  await elapse(api, 30_000);
  await publish('a');
  await elapse(api, 30_000);

  expect(await drain()).toEqual([2_400]);
  expect((await state()).version - before.version).toBeLessThan(25);
});

test('K7: the last parked messages reach members that would use lanes', async () => {
  const { change, receive } = await withParked('aws', 'group');
  await change({ fairness: 'none' });
  const offsets = [];
  for (let member = 0; member < 140; member++)
    offsets.push(...offsetsIn(await receive(4, { member: `m${member}` })));

  expect(ascending(offsets)).toEqual(range(2, 400));
});
