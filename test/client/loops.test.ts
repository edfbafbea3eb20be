/** How `work` shares and acknowledges messages, and how `consume` handles outages and stops. */
import { expect, onTestFinished, vi } from 'vitest';
import { systemTimer } from '../../lib/client/shared/timer.ts';
import { ClaimSize } from '../../lib/client/work/claim-size.ts';
import { Nack } from '../../lib/client/work/nack.ts';
import { inProcess } from '../support/api-test.ts';
import { clientOf, fetchOf, interceptedFetch } from '../support/client/client-api.ts';
import { endWithTest, groupOf, QUIET, work } from '../support/client/client-group-steps.ts';
import { withBackOff } from '../support/queues/queue-steps.ts';
import { range } from '../support/read/read-steps.ts';
import { seededRandom } from '../support/seeded-random.ts';

const test = inProcess('the client calls the API directly');
const eventually = (read) => expect.poll(read, { timeout: 10_000, interval: 2 });

async function setUp(api, count, options = {}) {
  const varve = clientOf(api, options);
  const publisher = varve.publisher({ stream: 's', create: true });
  const publish = (length) =>
    Promise.all(Array.from({ length }, () => publisher.publish({ json: 1 })));
  await publish(count);
  const group = groupOf(varve);
  await group.declare(QUIET);
  return { varve, group, publish, stop: endWithTest() };
}

test('three workers take 20 of 60 slow jobs each', async ({ api }) => {
  let now = 0;
  const { group, stop } = await setUp(api, 60, {
    timer: { ...systemTimer, now: () => now },
    // Each worker draws its own member and request ids.
    random: seededRandom(1),
  });
  const handled = [[], [], []];
  const running = [];
  const workers = [];
  // One after another, so that the first could claim everything.
  for (const index of handled.keys()) {
    const handler = ({ offset }) => {
      handled[index].push(offset);
      return new Promise((finish) => running.push(finish));
    };
    workers.push(group.work(handler, { signal: stop.signal }));
    await eventually(() => running.length).toBe(index + 1);
  }
  for (let round = 0; round < 20; round++) {
    await withBackOff(
      api,
      vi.waitFor(() => expect(running).toHaveLength(3), { timeout: 10_000, interval: 2 }),
    );
    now += 1_000;
    for (const finish of running.splice(0)) finish();
  }
  stop.abort();
  await withBackOff(api, Promise.all(workers));

  expect(handled.map(({ length }) => length)).toEqual([20, 20, 20]);
  expect(handled.flat().sort((a, b) => a - b)).toEqual(range(0, 60));
  expect(await group.describe()).toMatchObject({ lag: { messages: 0 }, ready: 0, inflight: 0 });
});

test.for([undefined, 100])(
  'one slow job blocks neither free slots nor acknowledgements, with max %s',
  async (max, { api }) => {
    const { group, publish, stop } = await setUp(api, 5);
    const slow = Promise.withResolvers();
    let [active, peak, done] = [0, 0, 0];
    const handler = async ({ offset }) => {
      peak = Math.max(peak, ++active);
      await (offset === 0 ? slow.promise : new Promise(setImmediate));
      active--;
      done++;
    };
    const working = group.work(handler, { concurrency: 10, max, signal: stop.signal });
    await eventually(() => done).toBe(4);
    await publish(20);
    await eventually(() => done).toBe(24);
    await eventually(() => group.describe()).toMatchObject({ inflight: 1 });
    stop.abort();
    slow.resolve();
    await working;

    expect(peak).toBe(10);
    expect(await group.describe()).toMatchObject({
      inflight: 0,
      lag: { messages: 0 },
      members: [],
    });
  },
);

test('handler errors other than Nack reach the console', async ({ api }) => {
  using warn = vi.spyOn(console, 'warn').mockReturnValue();
  const { group } = await setUp(api, 1, { onWarning: undefined });
  const bug = new TypeError('bug');

  await work(group, {
    count: 2,
    handler: ({ attempt }) => Promise.reject(attempt === 1 ? bug : new Nack('no')),
  });

  expect(warn.mock.calls).toEqual([
    ['varve: %s', expect.stringContaining('offset 0, attempt 1'), bug],
  ]);
});

test('a worker whose onFailure throws stops and acknowledges nothing unfinished', async ({
  api,
}) => {
  const { group } = await setUp(api, 3);
  const fail = vi.fn(() => {
    throw new Error('fatal');
  });

  await expect(group.work(fail, { max: 3, onFailure: fail })).rejects.toThrow('fatal');

  expect(fail).toHaveBeenCalledTimes(2);
  expect(await work(group, { count: 3 })).toHaveLength(3);
});

test('consume outlasts the retry policy and warns once', async ({ api }) => {
  let failures = 0;
  const onWarning = vi.fn();
  const fetch = interceptedFetch(api, () =>
    failures-- > 0 ? Promise.reject(new Error('down')) : undefined,
  );
  const { varve } = await setUp(api, 2, { fetch, onWarning });
  const pages = varve.consume({ stream: 's', name: 'c', pageMessages: 1 });
  await pages.next();
  failures = 50;

  expect((await pages.next()).value).toMatchObject({ start: 1 });
  expect(onWarning).toHaveBeenCalledOnce();
});

test.for([
  ['finished', 3],
  ['abandoned', undefined],
])('after a stop with a page %s, the stored offset is %s', async ([kind, stored], { api }) => {
  const { varve, stop } = await setUp(api, 3);
  for await (const page of varve.consume({ stream: 's', name: 'c', signal: stop.signal })) {
    for (const _ of page.messages) {
      stop.abort();
      if (kind === 'abandoned') break;
    }
  }

  expect(await varve.consumer({ stream: 's', name: 'c' }).get()).toBe(stored);
});

test('claims grow while the handler is fast and shrink when it slows down', async ({ api }) => {
  let now = 0;
  const sizes = [];
  const { group, stop } = await setUp(api, 344, {
    timer: { ...systemTimer, now: () => now },
    fetch: (url, init) => {
      if (url.includes('/receive')) sizes.push(JSON.parse(Buffer.from(init.body)).max);
      return fetchOf(api)(url, init);
    },
  });

  await group.work(
    ({ offset }) => {
      if (offset >= 341) now += 1_000;
      if (offset === 343) stop.abort();
    },
    { signal: stop.signal },
  );

  expect(sizes).toEqual([1, 4, 16, 64, 256, 1_024, 1, 1]);
});

test.for([
  { ms: 10, size: 1_600 },
  { ms: 200, size: 200 },
])('LR45: after 400 concurrent handlers of $ms ms, a claim has $size', ({ ms, size }) => {
  let now = 0;
  const claimSize = new ClaimSize({ now: () => now });
  const onFinished = claimSize.measure();
  now += ms;
  for (let count = 0; count < 400; count++) onFinished();

  expect(claimSize.next(1)).toBe(size);
});

test.for([
  { memoryMb: 128, size: 100 },
  { memoryMb: 256, size: 1_600 },
])('a fast worker in a function of $memoryMb MB claims $size', ({ memoryMb, size }) => {
  vi.stubEnv('AWS_LAMBDA_FUNCTION_MEMORY_SIZE', String(memoryMb));
  onTestFinished(() => vi.unstubAllEnvs());
  const claimSize = new ClaimSize({ now: () => 0 });
  const onFinished = claimSize.measure();
  for (let count = 0; count < 400; count++) onFinished();

  expect(claimSize.next(1)).toBe(size);
});

test('a follower that polls takes as many messages a page as when it catches up', async ({
  api,
}) => {
  const limits = [];
  const { varve } = await setUp(api, 1, {
    polling: { mode: 'short' },
    fetch: (url, init) => {
      if (init.method === 'GET' && url.includes('/messages'))
        limits.push(new URL(url).searchParams.get('limit'));
      return fetchOf(api)(url, init);
    },
  });
  for await (const { offset } of varve.stream('s').follow({ from: 0 })) {
    if (offset === 1) break;
    await varve.stream('s').publish({ text: 'live' });
  }

  expect(limits).toEqual(['10000', '10000']);
});

test('LR45: a short claim does not lower the size of the next', () => {
  const claimSize = new ClaimSize({ now: () => 0 });
  const onFinished = claimSize.measure();
  for (let count = 0; count < 400; count++) onFinished();

  claimSize.measure()();

  expect(claimSize.next(1)).toBe(1_600);
});
