/** The order in which keys are served, and their limit. */
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import {
  cycle,
  distinct,
  FAIR,
  keysIn,
  offsetsIn,
  withTenants,
} from '../../support/groups/tenant-steps.ts';
import { elapse, restartServices } from '../../support/queues/queue-steps.ts';

fileInProcess('its hand on the clock');

const AT_ONCE = { backoff: { base: 0 }, max_attempts: 100 };

describe.each([
  { store: 'embedded', kind: 'queue' },
  { store: 'aws', kind: 'group' },
])('a $kind on the $store store', (subject) => {
  test('K2: keys take turns, and messages without a key share one', async () => {
    const { publish, turns } = await withTenants(subject, FAIR);
    await publish([...'aaaabb', {}, {}]);

    expect(await turns(9)).toBe('ab-ab-aa');
  });

  test('K2: a new key passes a backlog within 250 ms', async () => {
    const { api, publish, turns } = await withTenants(subject, FAIR);
    await publish(cycle('a', 2_000));
    await turns(1);
    await publish('b');
    await elapse(api, 251);

    expect(await turns(2)).toBe('ba');
  });

  test('K2: a steady arrival of new keys does not hide one within a running import', async () => {
    const { api, publish, turns } = await withTenants(subject, FAIR);
    await publish('aaaaa');
    await turns(1);
    await publish([...cycle('a', 300), 'b', ...cycle('a', 300), 'c']);
    await elapse(api, 251);

    expect([...(await turns(2))].sort()).toEqual(['b', 'c']);
  });

  test('K2: a batch goes to the keys with the fewest messages in flight', async () => {
    const { api, publish, receive } = await withTenants(subject, FAIR);
    await publish(cycle('a', 10));
    await receive(3);
    await publish(cycle('b', 10));
    await elapse(api, 251);

    expect(keysIn(await receive(5))).toBe('abbbb');
  });

  test('K2: the backlog of one key is delivered oldest first', async () => {
    const { publish, drain } = await withTenants(subject, FAIR);
    await publish(cycle('a', 600));

    expect(await drain(50)).toEqual([...Array(600).keys()]);
  });

  test('K3: the limit holds across members and instances, and a partial ack frees a place', async () => {
    const { api, publish, receive, post } = await withTenants(subject, {
      max_in_flight_per_key: 2,
    });
    await publish([...'aaaab', {}, {}, {}]);
    const first = await receive(10, { member: 'one' });
    restartServices(api);

    expect(keysIn(first)).toBe('aab---');
    expect(keysIn(await receive(10))).toBe('');
    const waiting = receive(10, { wait: '10s' });
    await post('ack', { claim: first.claim, offsets: [0] });
    expect(offsetsIn(await waiting)).toEqual([2]);
  });

  test('K3: an expired lease frees its places', async () => {
    const { api, publish, receive } = await withTenants(subject, { max_in_flight_per_key: 2 });
    await publish('aaaa');
    await receive(10);
    await elapse(api, 30_000);

    expect(offsetsIn(await receive(10))).toEqual([0, 1]);
    expect(offsetsIn(await receive(10))).toEqual([]);
  });

  test('K4: a retry holds no place until it is due, and then comes first within the limit', async () => {
    const settings = { max_in_flight_per_key: 1, backoff: { base: '5s' } };
    const { api, publish, receive, post } = await withTenants(subject, settings);
    await publish('aaa');
    await post('nack', { claim: (await receive()).claim });
    const second = await receive();
    await elapse(api, 5_000);

    expect(offsetsIn(second)).toEqual([1]);
    expect(offsetsIn(await receive())).toEqual([]);
    await post('ack', { claim: second.claim });
    expect(offsetsIn(await receive())).toEqual([0]);
  });

  test.each([1, 12])(
    'K4: a key that always fails gets only its share of claims of %i',
    async (max) => {
      const { api, publish, receive, post } = await withTenants(subject, { ...FAIR, ...AT_ONCE });
      await publish(cycle('x', 20));
      await post('nack', { claim: (await receive(20)).claim });
      await publish(cycle('abc', 120));
      let keys = '';
      for (let claims = 0; claims < 12; claims++) {
        const received = await receive(max);
        keys += keysIn(received);
        await post(keysIn(received).includes('x') ? 'nack' : 'ack', { claim: received.claim });
        await elapse(api, 251);
      }

      const share = keys.replace(/[^x]/g, '').length / keys.length;
      expect(share).toBeGreaterThan(0.15);
      expect(share).toBeLessThan(0.35);
    },
  );

  test('K8: keys beyond 128 join in offset order', async () => {
    const { publish, receive, post, describe, drain } = await withTenants(subject, {
      max_in_flight_per_key: 1,
    });
    await publish([...cycle(distinct(128), 256), ...'ab']);
    const first = await receive(500);

    expect(first.messages).toHaveLength(128);
    expect(await describe()).toMatchObject({ waiting_keys_full: true });
    await post('ack', { claim: first.claim });
    expect((await drain(128)).slice(-3)).toEqual([255, 256, 257]);
    expect(await describe()).not.toHaveProperty('waiting_keys_full');
  });

  test('K9: the description names the keys with the most waiting and in flight', async () => {
    const { api, publish, receive, describe, change } = await withTenants(subject, FAIR);
    await publish(cycle(['<b>é'], 9));
    await receive(9);
    await publish([...cycle('ab', 400), ...Array(7).fill({}), ...'cccccdddef']);
    await receive(1);
    await elapse(api, 251);
    await receive(1);
    restartServices(api);

    const keys = (await describe()).top_keys;
    expect(keys.map(({ key, waiting, inflight }) => [key, waiting + inflight])).toEqual([
      ['a', 200],
      ['b', 200],
      [null, 7],
      ['c', 5],
      ['d', 3],
      ['<b>é', 9],
    ]);
    expect(keys.at(-1)).toMatchObject({ waiting: 0, inflight: 9 });
    expect((await change({ lease: '1m' })).json()).not.toHaveProperty('top_keys');
  });
});
