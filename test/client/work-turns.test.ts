/** A worker with `stopWhenIdle` under a rate per key, in virtual time. */
import { describe, expect, vi } from 'vitest';
import { Nack } from '../../lib/client/connect.ts';
import { wait } from '../../lib/client/shared/timer.ts';
import { clientOf, interceptedFetch } from '../support/client/client-api.ts';
import { timerOf } from '../support/client/client-timers.ts';
import { groupTest } from '../support/groups/group-test.ts';

const test = groupTest('embedded');
const EVERY_6_S = { ratePerKey: { messages: 10, per: '1m' } };
const EVERY_2_MIN = { ratePerKey: { messages: 1, per: '2m' } };
const SCHEDULED = { stopWhenIdle: true, stopAfter: '60s' };

const SOURCES = {
  queue: (client) => [client.queue('q'), client.queue('q')],
  group: (client) => [client.stream('s'), client.stream('s').group('g')],
  'super stream': (client) => [client.superStream('s'), client.superStream('s').group('g')],
};

describe.each(Object.keys(SOURCES))('on a %s', (kind) => {
  async function withJobs(api, settings, keys) {
    const onWarning = vi.fn();
    const requests = [];
    const fetch = interceptedFetch(api, (call) => void requests.push(call));
    const timer = timerOf(api.clock);
    const [source, receiver] = SOURCES[kind](clientOf(api, { onWarning, timer, fetch }));
    if (kind !== 'queue') await source.declare(kind === 'group' ? {} : { partitions: 3 });
    await receiver.declare(settings);
    const publish = (all) => source.publish([...all].map((key) => ({ key, text: 'job' })));
    await publish(keys);

    /** The seconds at which the jobs started and the worker returned. */
    async function work(options, handler = () => {}) {
      onWarning.mockClear();
      requests.length = 0;
      const startMs = timer.now();
      const seconds = () => Math.floor((timer.now() - startMs) / 1_000);
      const started = [];
      let ended: number | undefined;
      const handle = (job) => {
        started.push(seconds());
        return handler(job);
      };
      const working = receiver.work(handle, options).finally(() => {
        ended = seconds();
      });
      while (ended === undefined) await api.clock.run(1_000);
      await working;
      return { started, ended, warnings: onWarning.mock.calls.map(([text]) => text) };
    }
    const sleep = (ms) => wait(timer, ms, new AbortController().signal);
    return { work, publish, requests, sleep };
  }

  test.for([1, 8])(
    'K14: with a concurrency of %i, a worker waits for each turn before stopAfter',
    async (concurrency, { api }) => {
      const { work } = await withJobs(api, EVERY_6_S, 'aaaa');

      expect(await work({ ...SCHEDULED, concurrency })).toEqual({
        started: [0, 6, 12, 18],
        ended: 18,
        warnings: [],
      });
    },
  );

  test('K14: it returns at once if the next turn is too late, and warns once in each run', async ({
    api,
  }) => {
    const { work } = await withJobs(api, EVERY_6_S, 'aaaaaa');
    const options = { stopWhenIdle: true, stopAfter: '15s' };
    const warnings = [
      expect.stringMatching(/wait for the rate.* next turn is in [67] s.*stopAfter/),
    ];

    expect(await work(options)).toEqual({ started: [0, 6, 12], ended: 12, warnings });
    expect(await work({ ...options, stopAfter: '1s' })).toEqual({
      started: [],
      ended: 0,
      warnings,
    });
  });

  test.for([
    ['4s', [0, 4, 8], 0],
    ['6s', [0], 1],
  ])(
    'K14: without stopAfter, turns every %s start jobs at %j',
    async ([per, started, warningCount], { api }) => {
      const { work } = await withJobs(api, { ratePerKey: { messages: 1, per } }, 'aaa');
      const result = await work({ stopWhenIdle: true });

      expect(result).toMatchObject({ started, ended: started.at(-1) });
      expect(result.warnings).toHaveLength(warningCount);
    },
  );

  test('K14: a turn also keeps the worker beyond its idle time', async ({ api }) => {
    const { work } = await withJobs(api, { ratePerKey: { messages: 1, per: '20s' } }, 'aa');

    expect(await work({ ...SCHEDULED, stopWhenIdle: '2s' })).toEqual({
      started: [0, 20],
      ended: 22,
      warnings: [],
    });
  });

  const pausingOnce = ({ offset, delays }) => {
    if (offset === 0 && delays === 0) throw new Nack('busy', { retryAfter: '20', pauseKey: true });
  };

  test('K14: it waits for the end of a pause', async ({ api }) => {
    const { work } = await withJobs(api, { ratePerKey: { messages: 1 } }, 'aaa');

    expect(await work(SCHEDULED, pausingOnce)).toEqual({
      started: [0, 20, 21, 22],
      ended: 22,
      warnings: [],
    });
  });

  test.for([
    ['a backoff', () => Promise.reject(new Nack('failed'))],
    ['a delay', () => Promise.reject(new Nack('later', { delay: '20s' }))],
    ['its own pause', pausingOnce],
  ])('K14: a retry that waits for %s does not keep it', async ([, handler], { api }) => {
    const { work } = await withJobs(api, { ...EVERY_6_S, backoff: { base: '20s' } }, 'a');

    expect(await work(SCHEDULED, handler)).toEqual({ started: [0], ended: 0, warnings: [] });
  });

  test('K14: while it waits, it polls at its longest interval, and serves other keys', async ({
    api,
  }) => {
    const { work, publish, requests, sleep } = await withJobs(api, EVERY_2_MIN, 'aa');
    const receives = () => requests.filter((call) => call.endsWith('/receive')).length;
    const [early, late] = [4_000, 60_000].map((ms) => sleep(ms).then(receives));
    void late.then(() => publish('b'));

    const { started } = await work({ stopWhenIdle: true, stopAfter: '3m' });

    // One claims the first job, and one acknowledges it.
    expect(await early).toBe(2);
    expect(await late).toBeLessThanOrEqual(2 + 60 / 5);
    expect(started).toEqual([0, expect.toSatisfy((second) => second >= 60 && second <= 68), 120]);
  });

  test.for([
    ['aa', [expect.stringMatching(/wait for the rate.* has its turn at \d{4}-/)]],
    ['a', []],
  ])(
    'K14: if stopAfter passes during the first of the jobs %j, it warns only of a waiting one',
    async ([keys, warnings], { api }) => {
      const { work, sleep } = await withJobs(api, EVERY_2_MIN, keys);

      expect(await work({ ...SCHEDULED, stopAfter: '2s' }, () => sleep(3_000))).toEqual({
        started: [0],
        ended: 3,
        warnings,
      });
    },
  );

  test('K14: a signal ends the wait, and neither it nor stopAfter alone warns', async ({ api }) => {
    const { work, sleep } = await withJobs(api, EVERY_2_MIN, 'aa');
    const abort = new AbortController();
    void sleep(7_000).then(() => abort.abort());

    expect(await work({ stopWhenIdle: true, stopAfter: '3m', signal: abort.signal })).toEqual({
      started: [0],
      ended: 7,
      warnings: [],
    });
    expect(await work({ stopAfter: '2s' })).toMatchObject({ started: [], warnings: [] });
  });
});
