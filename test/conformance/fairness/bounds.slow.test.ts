/** Fair delivery with merged claims, very many keys in flight, and damaged messages. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { corruptError } from '../../../lib/ports/store-error.ts';
import { loadGroup, queueReference } from '../../../lib/services/groups/load-group.ts';
import { mergeClaims } from '../../../lib/services/queues/consume-queue.ts';
import { encodeTurns } from '../../../lib/stores/format/stored-turns.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { occupy } from '../../support/groups/group-steps.ts';
import { cycle, distinct, FAIR, keysIn, withTenants } from '../../support/groups/tenant-steps.ts';
import { elapse } from '../../support/queues/queue-steps.ts';

fileInProcess('the services of its API');

const QUEUE = { kind: 'queue' };

test('K3: merged claims go on counting towards the limit', async () => {
  const { api, publish, receive } = await withTenants(QUEUE, { max_in_flight_per_key: 3 });
  await publish('aaaaa');
  const claims = [(await receive()).claim, (await receive()).claim];
  await mergeClaims(api.components, 'jobs', claims);

  expect(keysIn(await receive())).toBe('a');
  expect(keysIn(await receive())).toBe('');
});

test.for([
  { settings: FAIR, leased: 5_000, bytesMax: 3_000 },
  { settings: { max_in_flight_per_key: 1 }, leased: 4_096, bytesMax: 50_000 },
  { settings: { rate_per_key: { messages: 1 } }, leased: 2_048, bytesMax: 50_000 },
])(
  'K8: with $settings, $leased keys are in flight and the lines stay small',
  async ({ settings, leased, bytesMax }) => {
    const { api, publish, receive, describe } = await withTenants(QUEUE, settings);
    await publish(distinct(5_000));
    for (let claims = 0; claims < 50; claims++) await receive(128);

    const { unacknowledged, waiting_keys_full = false } = await describe();
    expect([unacknowledged, waiting_keys_full]).toEqual([leased, leased < 5_000]);
    const { state } = await loadGroup(api.components, queueReference('jobs'));
    expect(encodeTurns(state.turns).length).toBeLessThan(bytesMax);
  },
);

test('K13: under a rate 1,024 keys have a backlog, and further ones wait without loss', async () => {
  const rate = { rate_per_key: { messages: 1, per: '1m' } };
  const { api, publish, drain, describe } = await withTenants(QUEUE, rate);
  await publish(distinct(1_100).flatMap((key) => [key, key]));

  expect(await drain(1_000)).toHaveLength(1_024);
  expect(await describe()).toMatchObject({ waiting_keys_full: true });
  for (let round = 0; round < 2; round++) {
    await elapse(api, 60_000);
    await drain(1_000);
  }
  expect(await describe()).toMatchObject({ depth: 0 });
});

test('K13: a refill for a large receive leaves in its rows what the rate holds back', async () => {
  const { api, publish, finish } = await withTenants(QUEUE, { rate_per_key: { messages: 1 } });
  await publish(cycle('ab', 2_000));
  // More than the longest front.
  for (let turn = 0; turn < 70; turn++) {
    await finish(10_000);
    await elapse(api, 1_000);
  }

  const { state } = await loadGroup(api.components, queueReference('jobs'));
  expect(Math.max(...state.turns.lines.map(({ runs }) => runs.length))).toBeLessThanOrEqual(64);
});

test('K13: under a rate, claims pause while 1,024 are open', async () => {
  const rate = { rate_per_key: { messages: 1, burst: 2_000 }, max_in_flight: 2_000 };
  const { api, publish, receive, post } = await withTenants({ kind: 'group' }, rate);
  await publish(cycle('a', 1_100));
  await occupy(api, { stream: 'jobs', claims: 1_023 });
  const { claim } = await receive();

  expect(keysIn(await receive())).toBe('');
  await post('ack', { claim });
  expect(keysIn(await receive())).toBe('a');
});

test('K13: while 4,096 keys are in flight or within their interval, further ones wait without loss', async () => {
  const rate = { rate_per_key: { messages: 1, per: '1m' } };
  const { api, publish, receive, drain, describe } = await withTenants(QUEUE, rate);
  await publish(distinct(4_200));
  // These have passed their interval, but could still be paused.
  await receive(256, { lease: '1h' });
  await elapse(api, 61_000);

  expect(await drain(256)).toHaveLength(4_096 - 256);
  expect(await describe()).toMatchObject({ waiting_keys_full: true });
  await elapse(api, (await receive()).turn_after_ms);
  expect(await drain(256)).toHaveLength(104);
  expect(await describe()).not.toHaveProperty('waiting_keys_full');
});

test('K6: a damaged message fails only a receive that has nothing else to deliver', async () => {
  const { api, path, publish, finish } = await withTenants(QUEUE, FAIR);
  await publish(cycle('a', 20));
  await publish('b');
  const { log } = api.components;
  const read = log.readChunks.bind(log);
  const spy = vi
    .spyOn(log, 'readChunks')
    .mockImplementation((range) =>
      range.end > 20 ? Promise.reject(corruptError('a damaged chunk')) : read(range),
    );
  onTestFinished(() => spy.mockRestore());
  for (let keys = ''; keys.length < 20;) keys += keysIn(await finish(20));

  expect((await api.call(`POST ${path}/receive`, { body: {} })).json()).toMatchObject({
    code: 'corrupt_data',
  });
});
