/** Retries that are parked under their key. */
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { cycle, distinct, FAIR, keysIn, withTenants } from '../../support/groups/tenant-steps.ts';
import { elapse, ok, withBackOff } from '../../support/queues/queue-steps.ts';

fileInProcess('the layout of its API');

const RETRIED = { max_attempts: 3, backoff: { base: '1m', factor: 1 } };
const layoutOf = (version) => ({
  writable: async (needed) => needed <= version,
  state: async () => ({ version, writable: version }),
});

/** Each message has failed once, in a nack of its own. */
async function withFailed(source, keys, { settings = FAIR, layout = 14 } = {}) {
  const tenants = await withTenants(source, { ...RETRIED, ...settings });
  const { api, publish, receive, post } = tenants;
  api.components.layout = layoutOf(layout);
  async function failAll() {
    for (let got = await receive(100); got.claim; got = await receive(100))
      for (const { offset } of got.messages)
        await post('nack', { claim: got.claim, offsets: [offset], reason: `e${offset}` });
  }
  /** The attempt of each message that is left, by offset. */
  async function attempts() {
    const all = [];
    for (let got = await tenants.finish(100); got.claim; got = await tenants.finish(100))
      all.push(...got.messages);
    return all.sort((a, b) => a.offset - b.offset).map(({ attempt = 1 }) => attempt);
  }
  await publish(keys);
  await failAll();
  return { ...tenants, failAll, attempts };
}

const SOURCES = ['embedded', 'aws'].flatMap((store) =>
  ['queue', 'group'].map((kind) => ({ store, kind })),
);
const TWO = [...cycle('a', 70), ...'bbb'];

describe.for(SOURCES)('a $kind on the $store store', (source) => {
  test('K16: the retries of two keys take turns, and keep their attempts', async () => {
    const { api, turns, attempts, receive } = await withFailed(source, TWO);
    expect(keysIn(await receive())).toBe('');
    await elapse(api, 60_000);
    expect((await turns(6)).replaceAll('a', '')).toBe('bbb');
    expect(await attempts()).toEqual(cycle([2], 67));
  });

  test('K9 K19: the description and the errors count the waiting retries', async () => {
    const { api, path, describe } = await withFailed(source, TWO);
    expect((await describe()).top_keys).toMatchObject([
      { key: 'a', retrying: 70 },
      { key: 'b', retrying: 3 },
    ]);
    const { items } = await ok(api, `GET ${path}/errors?waiting=true`);
    expect(items.reduce((sum, { count }) => sum + count, 0)).toBe(73);
  });

  test('K16 S29: a retry ends their backoff', async () => {
    const { api, post, attempts } = await withFailed(source, TWO);
    expect(await withBackOff(api, post('retry'))).toMatchObject({ retried: 73 });
    expect(await attempts()).toEqual(cycle([2], 73));
  });

  test('K16 S8: they become dead letters with their last error', async () => {
    const { api, change, failAll } = await withFailed(source, TWO);
    await ok(api, 'PUT /v1/queues/dead');
    expect((await change({ dead_letter_queue: 'dead' })).status).toBe(200);
    for (let round = 0; round < 3; round++) {
      await elapse(api, 60_000);
      await failAll();
    }
    const { messages } = await ok(api, 'POST /v1/queues/dead/get', { max: 100 });
    expect(messages).toHaveLength(73);
    expect(JSON.stringify(messages)).toContain('e72');
  });

  test.for([{}, { ordering: 'key' }])('K18: they outlast the turns, with %o', async (more) => {
    const { api, change, attempts, receive } = await withFailed(source, TWO);
    const settings = { fairness: 'none', ...(source.kind === 'group' && more) };
    expect((await change(settings)).status).toBe(200);
    await elapse(api, 1_000);
    expect(keysIn(await receive())).toBe('');
    await elapse(api, 60_000);
    expect(await attempts()).toEqual(cycle([2], 73));
  });

  test.for([{ settings: {} }, { layout: 13 }])(
    'K17: the retries from %o make way once their key cannot run',
    async (before) => {
      const { api, change, receive } = await withFailed(source, [...cycle('a', 400), 'b'], before);
      api.components.layout = layoutOf(14);
      await change({ max_in_flight_per_key: 1 });
      await elapse(api, 60_000);
      const served = [await receive(), await receive(), await receive(), await receive()];
      expect([...served.map(keysIn).join('')].sort()).toEqual(['a', 'b']);
    },
  );

  test('K17: the retries of further keys wait in the shared index', async () => {
    const { api, attempts } = await withFailed(source, distinct(300));
    await elapse(api, 60_000);
    expect(await attempts()).toEqual(cycle([2], 300));
  });
});

describe.for(['embedded', 'aws'])('on the %s store', (store) => {
  const [queue, group] = ['queue', 'group'].map((kind) => ({ store, kind }));

  test('K16 Q12: `get` has them once they are due', async () => {
    const { api, post, describe } = await withFailed(queue, TWO);
    expect(await describe()).toMatchObject({ retrying: 73, depth: 73 });
    expect((await post('get', { max: 5 })).messages).toEqual([]);
    await elapse(api, 60_000);
    let count = 0;
    for (let round = 0; round < 20; round++)
      count += (await post('get', { max: 100, mode: 'remove' })).messages.length;
    expect([count, (await describe()).depth]).toEqual([73, 0]);
  });

  test('K16 K6: a TTL, a length limit and a purge remove them', async () => {
    const expiring = await withFailed(queue, TWO, { settings: { ...FAIR, message_ttl: '30s' } });
    await elapse(expiring.api, 61_000);
    expect([await expiring.attempts(), (await expiring.describe()).depth]).toEqual([[], 0]);
    const { api, change, describe, post, attempts } = await withFailed(queue, TWO);
    await change({ max_length: 10 });
    expect((await describe()).depth).toBe(10);
    await post('purge');
    await elapse(api, 60_000);
    expect([await attempts(), (await describe()).top_keys]).toEqual([[], []]);
  });

  test('K16 S12: a seek keeps those below its target, and a trim drops them', async () => {
    const sought = await withFailed(group, cycle('ab', 70));
    await sought.post('seek', { from: 40 });
    await elapse(sought.api, 60_000);
    expect(await sought.attempts()).toEqual([...cycle([2], 40), ...cycle([1], 30)]);
    const trimmed = await withFailed(group, cycle('ab', 70));
    await ok(trimmed.api, `POST ${trimmed.source}/trim`, { before: 60 });
    await elapse(trimmed.api, 60_000);
    expect(await trimmed.attempts()).toEqual(cycle([2], 10));
    expect(await trimmed.describe()).toMatchObject({ dropped: 60 });
  });
});
