import { expect, test, vi } from 'vitest';
import * as z from 'zod';
import { connect, Nack } from '../../lib/client/connect.ts';
import { pushEvent } from '../../lib/testing/testing.ts';

const schema = z.object({ id: z.number().transform(String) });
const UNSTARTED = { unstarted: true };

function setUp(options = {}) {
  const clock = { ms: 0, alarms: [] };
  const timer = {
    now: () => clock.ms,
    after(ms, run) {
      clock.alarms.push({ ms, run });
      return () => {};
    },
  };
  const fetch = vi.fn();
  const onWarning = vi.fn();
  const varve = connect({ url: 'http://127.0.0.1:1', fetch, onWarning, timer });
  return { varve, orders: varve.stream('orders', options), clock, fetch, onWarning };
}

const keyed = (keys, options) =>
  pushEvent(
    [...keys].map((key) => ({ key, text: key })),
    options,
  );
const byOffset = ({ batchItemFailures }) =>
  Object.fromEntries(
    batchItemFailures.map(({ itemIdentifier, ...rest }) => [itemIdentifier.split('-')[2], rest]),
  );

test('LR15: reports each message by itself, with the class of its error, and sends no request', async () => {
  class Declined extends Error {}
  const { orders, fetch, onWarning } = setUp({ schema });
  const thrown = {
    1: new Declined('card 1'),
    2: new Nack('expired', { terminal: true, delay: '1s' }),
    3: new Nack('later', { delay: 'P1DT1S', pauseKey: true }),
    4: new Nack('typo', { delay: 'soon' }),
    5: 'a text',
  };
  const messages = [0, 1, 2, 3, 4, 5, 'six'].map((id) => ({ json: { id } }));
  const seen = [];

  const result = await orders.handler((message) => {
    seen.push(message.json().id);
    if (thrown[message.offset]) throw thrown[message.offset];
  })(pushEvent([...messages, { text: '{' }]));

  expect(seen).toEqual([...'012345']);
  expect(byOffset(result)).toEqual({
    1: { reason: 'card 1', errorType: 'Declined' },
    2: { reason: 'expired', errorType: 'Nack', terminal: true },
    3: { reason: 'later', errorType: 'Nack', delay: 86_401_000, pauseKey: true },
    4: { reason: 'typo', errorType: 'Nack' },
    5: { reason: 'a text' },
    6: { reason: expect.stringContaining('id: '), errorType: 'InvalidPayload', terminal: true },
    7: { reason: expect.stringContaining('not JSON'), errorType: 'InvalidPayload', terminal: true },
  });
  expect(onWarning.mock.calls.join()).toMatch(/failed at offset 1.*delay "soon"/s);
  expect(fetch).not.toHaveBeenCalled();
});

test.each([
  [undefined],
  [{ httpMethod: 'GET' }],
  [{ Records: [{ messageId: 'of SQS itself', body: '{}' }] }],
  [{ stream: 's', messages: [{ json: 1 }] }],
])('LR15: throws on the event %j', async (event) => {
  await expect(setUp().orders.handler(() => {})(event)).rejects.toThrow('not a push call');
});

test('LR15: refuses bad arguments when the handler is made', () => {
  const { varve, orders } = setUp();

  expect(() => orders.handler({})).toThrow('handler() must be a function');
  expect(() => orders.handler(() => {}, { concurrency: 0 })).toThrow('at least 1');
  expect(() => varve.stream('s', { schema: {} })).toThrow('Standard Schema');
});

test.each([
  [{}, 'none', '+0 -0 +1 -1 +2 -2'],
  [{ concurrency: 3 }, 'none', '+0 +1 +2 -0 -1 -2'],
  [{ concurrency: 3 }, 'key', '+0 +2 -0 +1 -2 -1'],
])('LR15: with %j and the ordering %s, runs %s', async (options, ordering, expected) => {
  const steps = [];

  await setUp().orders.handler(async ({ offset }) => {
    steps.push(`+${offset}`);
    await new Promise(setImmediate);
    steps.push(`-${offset}`);
  }, options)(keyed('aab', { ordering }));

  expect(steps.join(' ')).toBe(expected);
});

test.each([
  ['key', [0, 2]],
  [undefined, [0, 2]],
  ['none', [0, 1, 2]],
])('LR15: under the ordering %s, a failure lets %j start', async (ordering, expected) => {
  const event = keyed('aab');
  for (const { varve } of event.Records) varve.ordering = ordering;
  const started = [];

  const result = await setUp().orders.handler(({ offset }) => {
    started.push(offset);
    if (offset === 0) throw new Nack('no');
  })(event);

  expect(started).toEqual(expected);
  expect(byOffset(result)[1]).toEqual(expected.includes(1) ? undefined : UNSTARTED);
});

test.each([
  [10_000, 60_000, { 2: UNSTARTED, 3: UNSTARTED }],
  [60_000, 10_000, { 2: UNSTARTED, 3: UNSTARTED }],
  [60_000, 0, { 1: UNSTARTED, 2: UNSTARTED, 3: UNSTARTED }],
  [60_000, 60_000, {}],
])('LR15: stops near a timeout of %i or a deadline in %i', async (timeoutMs, leftMs, expected) => {
  const { orders, clock } = setUp();
  const signals = [];

  const result = await orders.handler((_, { signal }) => {
    clock.ms += 4_000;
    signals.push(signal);
  })(keyed('abcd', { timeoutMs }), { getRemainingTimeInMillis: () => leftMs });

  expect(byOffset(result)).toEqual(expected);
  expect(clock.alarms[0].ms).toBe(0.9 * Math.min(timeoutMs, leftMs));
  expect(signals[0].aborted).toBe(false);
});

test.each([
  ['ignores the signal', () => {}],
  ['returns at the signal', (signal, resolve) => signal.addEventListener('abort', resolve)],
])('LR15: responds before the timeout, and fails a handler that %s', async (_, hang) => {
  const { orders, clock, onWarning } = setUp();
  const signals = [];
  const result = orders.handler(async ({ offset }, { signal }) => {
    signals.push(signal);
    if (offset === 1) await new Promise((resolve) => hang(signal, resolve));
  })(keyed('abbc'));
  await new Promise(setImmediate);

  clock.alarms[0].run();

  expect(byOffset(await result)).toEqual({
    1: { reason: expect.stringContaining('did not finish'), errorType: 'TimeoutError' },
    2: UNSTARTED,
    3: UNSTARTED,
  });
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, true]);
  expect(onWarning.mock.calls.join()).toContain('offset 1');
});

test.each([
  [16, false],
  [17, true],
])('LR15: with %i different failures, reports their reasons: %s', async (count, isReported) => {
  const { orders, onWarning } = setUp();

  await orders.handler(({ offset }) => {
    throw new Nack(`card ${offset}`);
  })(pushEvent(Array.from({ length: count }, () => ({ text: '' }))));

  expect(onWarning.mock.calls.join().includes(`card ${count - 1}`)).toBe(isReported);
});

test('LR15: the message of a super stream has its partition', async () => {
  const parts = setUp().varve.superStream('parts');
  const seen = [];
  const record = ({ partition }) => seen.push(partition);

  await parts.handler(record)(pushEvent({ text: '' }, { stream: parts }));
  await parts.group('g').handler(record)(pushEvent({ text: '' }, { stream: 'parts-3' }));
  await setUp().orders.handler(record)(pushEvent({ text: '' }, { stream: 'orders-3' }));

  expect(seen).toEqual([0, 3, undefined]);
});

test('LR12: a schema checks each way to publish', async () => {
  const { varve, orders, fetch } = setUp({ schema });
  const message = { json: { id: 'one' } };
  const attempts = [
    orders.publish(message),
    orders.publisher().publish(message),
    orders.schedule('n').set({ every: '1h', message }),
    varve.queue('q', { schema }).schedule('n').set({ every: '1h', message }),
    varve.superStream('parts', { schema }).publish([message]),
  ];

  await Promise.all(attempts.map((one) => expect(one).rejects.toThrow('invalid payload: id')));
  await expect(orders.schedule('n').set({ stream: 'other', message })).rejects.toThrow(
    'publishes to the stream orders',
  );
  expect(fetch).not.toHaveBeenCalled();
});
