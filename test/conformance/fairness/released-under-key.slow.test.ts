/** Released messages that have moved under their key, while the retries get only probes. */
import { describe, expect, test } from 'vitest';
import { RETRY_PAGE, setAsideKeysMax } from '../../../lib/core/fairness/plan-key-retries.ts';
import { queueReference, readView } from '../../../lib/services/groups/load-group.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { cycle, distinct, offsetsIn } from '../../support/groups/tenant-steps.ts';
import { failingTenants } from '../../support/push/failing-tenants.ts';
import { GROUP, QUEUE } from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

const RELEASED = 100;
const SHARED_ROWS = 50;
const SETTINGS = { backoff: { base: '1m', factor: 1 }, max_in_flight_per_key: 300 };

/** The key `x` is at its limit, and has retries and released messages under it. So many other keys have retries that probes need no refill. */
async function withReleased(source) {
  const push = await failingTenants(source, { settings: SETTINGS, target: { batch_size: 1 } });
  const post = (action, body) => push.request(`POST ${source.path}/${action}`, body);
  async function fail(keys, nackSize) {
    await push.publish(source.path, ...keys.map((key) => ({ key, text: 'bad' })));
    for (let left = keys.length; left > 0;) {
      const { claim, messages } = await post('receive', { max: 100 });
      const offsets = offsetsIn({ messages });
      left -= offsets.length;
      for (let at = 0; at < offsets.length; at += nackSize)
        await post('nack', { claim, offsets: offsets.slice(at, at + nackSize), reason: `e${at}` });
    }
  }
  await fail(cycle('x', 100), 1);
  // Rows with two keys wait in the shared line, and move under `x` too.
  await fail(cycle('xy', 2 * SHARED_ROWS), 2);
  await push.pass(30_000, 1_000);
  await fail([...distinct(120), ...distinct(120)], 1);
  await push.send('x', 'released', 2 * RELEASED);
  const claims = [];
  while (claims.length < RELEASED) claims.push(await post('receive', { max: 2, lease: '10m' }));
  await push.pass(31_000, 1_000);
  let held = await post('receive', { max: 1, lease: '10m' });
  while (held.messages[0].key !== 'x') held = await post('receive', { max: 1, lease: '10m' });
  // A claim that is released whole would be taken over, and get no row.
  for (const { claim, messages } of claims) {
    await post('release', { claim, offsets: [messages[0].offset] });
    await post('ack', { claim });
    await push.pass(5, 5);
  }
  await push.request(`PATCH ${source.path}`, { max_in_flight_per_key: 1 });
  await post('receive', { max: 1 });
  push.receiver.fails = () => true;
  await push.pass(40_000, 1_000);
  return Object.assign(push, { freeKey: () => post('ack', { claim: held.claim }) });
}

/** Each of these messages causes a receive, while other keys are at their limit. */
async function probeBesideLimit(push) {
  await push.start();
  for (let count = 0; count < 100; count++) {
    await push.send('z', 'bad');
    await push.pass(200, 50);
  }
}

/** Of the key that has the most. */
async function openRows({ api }, reference) {
  const { view } = await readView(api.components, reference);
  const byKey = Map.groupBy(view.rows, ({ owner }) => owner?.hash);
  byKey.delete(undefined);
  return Math.max(...byKey.values().map(({ length }) => length));
}

describe.for(['embedded', 'aws'])('on the %s store', (store) => {
  test.for([
    [GROUP, { stream: 's', group: 'g' }, RETRY_PAGE],
    // A queue also opens the older rows that have moved.
    [QUEUE, queueReference('q'), RETRY_PAGE + SHARED_ROWS],
  ])('PU30 K17: they get their first attempt, with few open rows: %s', async (row) => {
    const [path, reference, rowsMax] = row;
    const push = await withReleased({ store, path });
    await probeBesideLimit(push);
    expect(await openRows(push, reference)).toBeLessThanOrEqual(rowsMax);
    push.calls.length = 0;
    await push.freeKey();
    await push.pass(60_000, 50);

    const firsts = push.calls.filter(({ attempts }) => attempts[0] === 1);
    expect(firsts.map(({ texts }) => texts[0])).toEqual(Array(RELEASED).fill('released'));
    expect(await openRows(push, reference)).toBeLessThanOrEqual(rowsMax);
  });

  test('PU30: the keys of a queue share a limit on the older retries that it opens', async () => {
    const settings = { ...SETTINGS, backoff: { base: 0 }, max_attempts: 1_000 };
    const target = { batch_size: 1 };
    const push = await failingTenants({ store, path: QUEUE }, { settings, target });
    const post = (action, body) => push.request(`POST ${QUEUE}/${action}`, body);
    const claims = [];
    for (const key of 'abcde') {
      await push.send(key, 'bad', 101);
      await post('receive', { max: 1, lease: '10m' });
      claims.push(await post('receive', { max: 100 }));
    }
    for (const { claim, messages } of claims)
      for (const { offset } of messages)
        await post('nack', { claim, offsets: [offset], reason: `e${offset}` });
    await push.request(`PATCH ${QUEUE}`, { max_in_flight_per_key: 1 });
    for (let count = 0; count < 60; count++) await post('receive', { max: 1 });
    await probeBesideLimit(push);

    const { view } = await readView(push.api.components, queueReference('q'));
    const underKeys = view.rows.filter(({ owner }) => owner);
    expect(underKeys.length).toBeLessThanOrEqual(setAsideKeysMax() + 2 * RETRY_PAGE);
  });

  test('K17: their deliveries are listed as due', async () => {
    const push = await withReleased({ store, path: GROUP });
    const { items } = await push.request(`GET ${GROUP}/deliveries?status=ready&limit=1000`);

    const waits = items.map(({ due }) => push.api.clock.nowMs() - due);
    expect(items.filter(({ attempt }) => attempt === 1)).toHaveLength(RELEASED);
    expect(Math.max(...waits)).toBeLessThan(120_000);
  });
});
