/** Under fair delivery, errors hold back only retries. */
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { distinct } from '../../support/groups/tenant-steps.ts';
import { failingTenants } from '../../support/push/failing-tenants.ts';
import { BUSY, FAILED, GROUP, QUEUE } from '../../support/push/pushing.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

fileInProcess('its hand on the clock');

const SOURCES = [
  { store: 'embedded', path: GROUP },
  { store: 'aws', path: QUEUE },
];
const SINGLY = { batch_size: 1 };
/** Long enough to keep retries out of a test, and to make the probes as slow as they get. */
const HOURLY = { backoff: { base: '1h', cap: '1h' } };

/** Sixty messages of the key `x` have failed once. */
async function withFailedKey(source, options = {}) {
  const push = await failingTenants(source, { settings: HOURLY, target: SINGLY, ...options });
  await push.send('x', 'bad', 60);
  await push.start();
  await push.pass(3_000, 100);
  expect(push.calls.splice(0)).toHaveLength(60);
  return push;
}

/** Ends just after a probe of the retries, whose next one is at least 3 s away. */
async function withProbedRetries(source) {
  const push = await withFailedKey(source, { settings: {} });
  await push.pass(15_000, 250);
  const { length } = push.calls;
  while (push.calls.length === length) await push.pass(100);
  await push.pass(400);
  push.calls.length = 0;
  return push;
}

const retriesIn = (calls) => calls.filter(({ attempts }) => attempts[0] > 1);

describe.each(SOURCES)('$store', (source) => {
  const { path } = source;

  test.for([false, true])(
    'PU30: after 200 keys have failed, another one gets full calls at once (listed: %s)',
    async (isListed) => {
      const push = await failingTenants(source, { settings: HOURLY, isListed });
      await push.publish(
        path,
        ...Array.from({ length: 200 }, (_, at) => ({ key: `k${at}`, text: 'bad' })),
      );
      await push.start();
      await push.pass(3_000, 50);
      expect(push.calls.splice(0).flatMap(({ offsets }) => offsets)).toHaveLength(200);

      await push.send('a', 'good', 30);
      await push.pass(500, 50);

      expect(push.texts()).toEqual(Array(3).fill(Array(10).fill('good').join(' ')));
    },
  );

  test.for([
    [1, 10],
    [40, 1],
  ])(
    'PU30: an outage costs each message one attempt and then only probes, with %i keys in batches of %i',
    async (row) => {
      const [keys, batchSize] = row;
      const push = await failingTenants(source, { target: { batch_size: batchSize } });
      for (const key of distinct(keys)) await push.send(key, 'bad', 240 / keys);
      await push.start();
      await push.pass(30_000, 100);
      const firstAttempts = push.calls.splice(0).filter(({ attempts }) => attempts[0] === 1);
      await push.pass(60_000, 500);

      expect(firstAttempts.flatMap(({ offsets }) => offsets)).toHaveLength(240);
      // A retry every 15 to 20 s.
      expect(push.calls.length).toBeOneOf([2, 3, 4, 5]);
      expect(push.calls.filter(({ offsets }) => offsets.length > 1)).toEqual([]);
      expect(await push.status()).toHaveProperty('failing_since');
    },
  );

  test('PU30: a message whose only attempt an outage has used is kept', async () => {
    const push = await withFailedKey(source, { settings: { max_attempts: 1 } });
    const { dead = 0, kept = [] } = await push.request(`GET ${path}`);

    expect(kept.reduce((sum, { messages }) => sum + messages, dead)).toBe(60);
  });

  test('PU30: a target that refuses calls gets only probes, until it answers with an error', async () => {
    const push = await failingTenants(source, { settings: HOURLY, target: SINGLY });
    const answer = push.handler;
    push.handler = () => BUSY;
    for (const key of distinct(40)) await push.send(key, 'bad', 2);
    await push.start();
    await push.pass(3_000, 100);
    expect(push.calls.length).toBeLessThan(40);
    expect(await push.status()).toMatchObject({ state: 'unavailable' });

    push.handler = answer;
    push.calls.length = 0;
    // A refused key's messages can wait for 20 s.
    await push.pass(25_000, 100);

    expect(new Set(push.calls.flatMap(({ offsets }) => offsets)).size).toBe(80);
  });

  test("PU31: the keys take turns in the probes, so a key's one retry does not wait behind another's many", async () => {
    const push = await withProbedRetries(source);
    push.receiver.fails = (text, attempt) => text === 'bad' || attempt === 1;

    await push.send('a', 'good');
    // Its backoff, and two of the longest waits.
    await push.pass(5_000 + 2 * 20_000, 250);

    expect(push.handled('good')).toHaveLength(1);
  });

  test('PU31: a success of any key ends the probes', async () => {
    const push = await withProbedRetries(source);
    await push.send('a', 'good');
    await push.pass(3_000, 50);

    expect(retriesIn(push.calls).length).toBeGreaterThanOrEqual(20);
  });

  test.for([
    ['retry', `POST ${path}/retry`, {}],
    ['retry with a key', `POST ${path}/retry`, { key: 'x' }],
    ['resume', `PATCH ${path}/push`, { paused: false }],
  ])('PU24 PU31 S39: after a repair, a %s ends the probes', async ([_, line, body]) => {
    const push = await withProbedRetries(source);
    push.receiver.fails = () => false;
    await push.pass(500);
    expect(push.calls).toEqual([]);

    const result = await push.request(line, body);
    await push.pass(500, 50);

    expect(push.handled('bad').length).toBeGreaterThan(0);
    if (line.startsWith('POST')) expect(result).toMatchObject({ target_wait_ended: true });
  });

  test("PU32: a failing key's due retries do not pass its new messages", async () => {
    const settings = { backoff: { base: '2s' } };
    const push = await failingTenants(source, {
      settings,
      target: { ...SINGLY, concurrency: 1 },
    });
    await push.send('x', 'bad', 200);
    await push.start();
    for (let round = 0; round < 8; round++) {
      await push.send('a', 'good');
      await push.pass(500, 50);
    }

    expect(retriesIn(push.calls)).toEqual([]);
  });

  test('PU33: the descriptions name a key with many failed messages, and an error', async () => {
    const push = await withFailedKey(source);
    const { failing_keys: keys, state } = await push.status();

    expect(state).not.toBe('unavailable');
    expect(keys).toEqual([
      {
        key: 'x',
        stream: path === QUEUE ? 'q' : 's',
        offset: expect.any(Number),
        failing_since: expect.any(Number),
        probed: true,
        last_error: { at: expect.any(Number), code: 'http_500' },
      },
    ]);
    expect(push.api.clock.nowMs() - keys[0].failing_since).toBeGreaterThan(0);
    expect(push.api.clock.nowMs() - keys[0].failing_since).toBeLessThanOrEqual(3_000);
    expect((await push.request(`GET ${path}`)).push.failing_keys).toEqual(keys);
  });

  test.for([
    ['an error', FAILED, 'http_500'],
    ['a refusal', BUSY, BUSY.code],
  ])(
    'PU33: a single message names its key from its third failure, here %s',
    async ([_, failure, code]) => {
      const settings = { backoff: { base: '2s', factor: 1 } };
      const push = await failingTenants(source, { settings, target: SINGLY, failure });
      const failures = () => push.texts().filter((text) => text === 'bad').length;
      await push.send('x', 'bad');
      await push.start();
      await push.pass(100, 50);
      expect(failures()).toBe(1);
      expect(await push.status()).not.toHaveProperty('failing_keys');

      while (failures() < 4) {
        await push.send('a', 'good');
        await push.pass(200, 50);
      }

      expect((await push.status()).failing_keys).toMatchObject([
        { key: 'x', offset: 0, probed: false, last_error: { code } },
      ]);
    },
  );

  test('PU33: a key shows the error of its newest message, and fails since its first', async () => {
    const push = await withFailedKey(source);
    const [{ failing_since: since }] = (await push.status()).failing_keys;
    push.handler = () => ({ ...FAILED, code: 'http_422' });
    await push.send('x', 'bad');
    await push.pass(1_000, 100);

    expect((await push.status()).failing_keys).toMatchObject([
      { key: 'x', offset: 60, failing_since: since, last_error: { code: 'http_422' } },
    ]);
  });

  test('PU33: a key shows the error of an older message that has failed again', async () => {
    const push = await withFailedKey(source);
    push.handler = () => ({ ...FAILED, code: 'http_422' });
    await push.request(`POST ${path}/retry`, { offsets: [30] });
    await push.pass(25_000, 250);

    expect((await push.status()).failing_keys).toMatchObject([
      { key: 'x', offset: 30, last_error: { code: 'http_422' } },
    ]);
  });

  test('PU33: a key stays named while others succeed, until its messages are finished', async () => {
    const push = await withFailedKey(source);
    await push.send('a', 'good');
    await push.pass(1_000);
    expect((await push.status()).failing_keys).toMatchObject([{ key: 'x', probed: false }]);

    push.receiver.fails = () => false;
    await push.request(`POST ${path}/retry`, {});
    await push.pass(5_000, 50);
    expect(await push.status()).not.toHaveProperty('failing_keys');
  });

  test('PU33: a key needs read, and its response also tag:push', async () => {
    const failure = { ...FAILED, error: { response: 'private page' } };
    const { api } = await withFailedKey(source, { failure });
    await requireTokens(api);
    const shown = async (line, scope, body?) => {
      const response = await api.call(line, { headers: await bearer(scope), body });
      const { push, status = push } = response.json();
      return { code: response.status, keys: status?.failing_keys?.map(keyAndResponse) };
    };
    const keyAndResponse = ({ key, last_error: last }) => [key, last.error?.response];
    const [named, hidden] = [{ code: 200, keys: [['x', undefined]] }, { code: 200 }];

    expect(await shown(`GET ${path}/push`, 'read:*/* tag:push')).toEqual({
      code: 200,
      keys: [['x', 'private page']],
    });
    expect(await shown(`GET ${path}/push`, 'read:*/*')).toEqual(named);
    expect(await shown(`GET ${path}`, 'read:*/* tag:push')).toEqual(named);
    for (const scope of ['tag:monitoring tag:push', 'view:*/*', 'configure:*/* write:*/*'])
      for (const place of [path, `${path}/push`])
        expect(await shown(`GET ${place}`, scope)).toEqual({ code: 403 });
    if (path === QUEUE)
      expect(await shown(`PATCH ${path}`, 'configure:*/*', { lease: '1m' })).toEqual(hidden);
  });
});

describe.each(['embedded', 'aws'])('%s, 200 good messages behind 1,000 bad ones', (store) => {
  async function besideHealthyTraffic({ seconds, failsOnce = false, enough = 200, ...options }) {
    const settings = { message_ttl: '10m' };
    const push = await failingTenants({ store, path: QUEUE }, { settings, ...options });
    push.receiver.fails = (text, attempt) =>
      text === 'bad' || (failsOnce && text === 'good' && attempt === 1);
    await push.send('x', 'bad', 1_000);
    await push.send('x', 'good', 200);
    await push.start();
    for (let left = seconds; left > 0 && push.handled('good').length < enough; left--) {
      await push.send(`shop${left % 20}`, 'healthy');
      await push.pass(1_000, 100);
    }
    return push.handled('good');
  }

  test('PU32: they succeed within 10 s', async () => {
    expect(await besideHealthyTraffic({ seconds: 10 })).toHaveLength(200);
  });

  test('PU32: if they fail once, they succeed long before they expire', async () => {
    const good = await besideHealthyTraffic({ seconds: 200, failsOnce: true, isListed: true });

    expect(good).toHaveLength(200);
  });
});

test('PU33: the group of a super stream names the key with its partition', async () => {
  const path = '/v1/super-streams/s/groups/g';
  const push = await failingTenants({ store: 'embedded', path: QUEUE });
  await push.request('PUT /v1/super-streams/s', { partitions: 2 });
  await push.request(`PUT ${path}`, { fairness: 'key', ...HOURLY });
  await push.publish(path, ...Array(30).fill({ key: 'x', text: 'bad' }));
  await push.request(`PUT ${path}/push`, { url: 'https://shop.example/hook', ...SINGLY });
  await push.pass(2_000);

  expect((await push.request(`GET ${path}`)).push.failing_keys).toMatchObject([
    { key: 'x', stream: expect.stringMatching(/^s-[01]$/), probed: true },
  ]);
});

test('PU33: messages without a key are named by null', async () => {
  const push = await failingTenants(SOURCES[0], { settings: HOURLY, target: SINGLY });
  await push.send(undefined, 'bad', 30);
  await push.start();
  await push.pass(2_000);

  expect((await push.status()).failing_keys).toMatchObject([{ key: null, probed: true }]);
});
