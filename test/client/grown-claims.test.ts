/** Claims that grow with a worker's pace harm no message when its handler turns slow or crashes. */
import { describe, expect } from 'vitest';
import { systemTimer } from '../../lib/client/shared/timer.ts';
import { inProcess } from '../support/api-test.ts';
import { clientOf, fetchOf } from '../support/client/client-api.ts';
import { endWithTest, QUIET } from '../support/client/client-group-steps.ts';
import { createManualTimer } from '../support/client/client-timers.ts';
import { range } from '../support/read/read-steps.ts';

const test = inProcess('the client calls the API directly');
const eventually = (read) => expect.poll(read, { timeout: 20_000, interval: 2 });
const LEASE_MS = 60_000;

/** A source with `count` messages. `sizes` gets the `max` of each receive. */
async function setUp(api, { isQueue = false, settings = {}, count, keys = count, timer }) {
  const sizes = [];
  const varve = clientOf(api, {
    timer,
    fetch: (url, init) => {
      if (url.includes('/receive')) sizes.push(JSON.parse(Buffer.from(init.body)).max);
      return fetchOf(api)(url, init);
    },
  });
  const target = isQueue ? varve.queue('q') : varve.stream('s');
  const source = isQueue ? target : target.group('g');
  if (!isQueue) await target.declare();
  await source.declare({ ...QUIET, ...settings });
  await target.publish(range(0, count).map((at) => ({ key: `k${at % keys}`, text: 'm' })));
  const path = isQueue ? '/v1/queues/q' : '/v1/streams/s/groups/g';
  const receive = async (member, max) => {
    const { messages } = (await api.call(`POST ${path}/receive`, { body: { member, max } })).json();
    return messages.map(({ offset, attempt = 1 }) => ({ offset, attempt }));
  };
  return { source, sizes, receive, stop: endWithTest() };
}

const STILL = { ...systemTimer, now: () => 0 };
const firstAttempts = (from, end) => range(from, end).map((offset) => ({ offset, attempt: 1 }));

describe.for([
  ['a group', false],
  ['a queue', true],
])('in %s', ([, isQueue]) => {
  test('LR46: a claim returns its surplus while a slow handler still runs', async ({ api }) => {
    const timer = { ...createManualTimer(), now: () => 0 };
    const { source, receive, stop } = await setUp(api, { isQueue, count: 21, timer });
    const [handled, slow] = [[], Promise.withResolvers()];
    const handler = ({ offset }) => handled.push(offset) && offset === 7 && slow.promise;
    const worker = source.work(handler, { signal: stop.signal });
    await eventually(() => handled.at(-1)).toBe(7);
    expect(await receive('other', 100)).toEqual([]);

    timer.fire(1_000);

    await eventually(() => receive('other', 100)).toEqual(firstAttempts(8, 21));
    slow.resolve();
    stop.abort();
    await worker;
    expect(handled).toEqual(range(0, 8));
  });

  test('S45: messages that were open in a crash are claimed 250 at a time', async ({ api }) => {
    const { receive } = await setUp(api, { isQueue, count: 600, timer: STILL });
    expect(await receive('crashed', 600)).toHaveLength(600);
    await api.clock.advance(LEASE_MS + 1_000);

    const claims = [await receive('a', 600), await receive('b', 600), await receive('c', 600)];

    expect(claims.map(({ length }) => length)).toEqual([250, 250, 100]);
    expect(claims.flat()).toEqual(range(0, 600).map((offset) => ({ offset, attempt: 2 })));
  });

  test('S45: messages that were released keep their large claims', async ({ api }) => {
    const { source, receive } = await setUp(api, { isQueue, count: 600, timer: STILL });
    await (await source.receive({ max: 600 })).release();

    expect(await receive('other', 600)).toHaveLength(600);
  });
});

test('LR46: a handler that never yields loses its surplus too, unless max is set', async ({
  api,
}) => {
  const sizesWith = async (options) => {
    let now = 0;
    const timer = { ...systemTimer, now: () => now };
    const { source, sizes } = await setUp(api, { count: 21, timer });
    const handled = [];
    const handler = ({ offset }) => {
      if (handled.push(offset) > 5) now += 600;
    };
    await source.work(handler, { stopWhenIdle: true, ...options });
    expect(handled).toEqual(range(0, 21));
    await clientOf(api).stream('s').delete();
    return sizes;
  };

  // The third claim has the last 16 messages, and starts two of them.
  expect((await sizesWith({})).slice(0, 17)).toEqual([1, 4, 16, ...Array(14).fill(1)]);
  expect((await sizesWith({ max: 16 })).length).toBeLessThan(10);
});

test('LR46: under key order, the surplus waits for the running message of its key', async ({
  api,
}) => {
  const timer = { ...createManualTimer(), now: () => 0 };
  const settings = { ordering: 'key' };
  const { source, receive, stop } = await setUp(api, { settings, count: 21, keys: 2, timer });
  const [handled, slow] = [[], Promise.withResolvers()];
  const handler = ({ offset }) => handled.push(offset) && offset === 5 && slow.promise;
  const worker = source.work(handler, { signal: stop.signal });
  await eventually(() => handled.at(-1)).toBe(5);

  timer.fire(1_000);

  const even = firstAttempts(6, 21).filter(({ offset }) => offset % 2 === 0);
  await eventually(() => receive('other', 100)).toEqual(even);
  stop.abort();
  slow.resolve();
  await worker;
});

test.for([
  [1, 250],
  [2, 250],
  [3, 4_096],
])('LR47: in a queue with %i attempts, claims grow to %i', async ([maxAttempts, size], { api }) => {
  const options = { isQueue: true, settings: { maxAttempts }, count: 1_365, timer: STILL };
  const { source, sizes } = await setUp(api, options);

  await source.work(() => {}, { stopWhenIdle: true });

  expect(Math.max(...sizes)).toBe(size);
});
