/** Fair delivery with merged claims, very many keys in flight, and damaged messages. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { encodeTurns } from '../../../lib/format/stored-turns.ts';
import { corruptError } from '../../../lib/ports/store-error.ts';
import { loadGroup, queueReference } from '../../../lib/services/groups/load-group.ts';
import { mergeClaims } from '../../../lib/services/queues/consume-queue.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { cycle, distinct, FAIR, keysIn, withTenants } from '../../support/groups/tenant-steps.ts';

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
  for (let keys = ''; keys.length < 20; ) keys += keysIn(await finish(20));

  expect((await api.call(`POST ${path}/receive`, { body: {} })).json()).toMatchObject({
    code: 'corrupt_data',
  });
});
