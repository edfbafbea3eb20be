/** The client's part in a reused idempotency key. */
import { expect, test } from 'vitest';
import { pushEvent } from '../../lib/testing/testing.ts';
import { problem, start, times } from './proxied-client.ts';

const REFUSED = { code: 'idempotency_key_reused', status: 409, sideEffects: 'none' };
const keyed = (idempotencyKey, text) => ({ text, idempotencyKey });
const textsOf = async ({ read }) => (await read()).map((message) => message.text());
const asksToKeep = (url) => url.includes('keep_first=true');

test.for([{}, { delay: '1h' }])(
  'M20: of combined calls with %j, only the one that reuses a key fails',
  async (delay) => {
    const { stream } = await start();
    await stream.publish({ ...keyed(3, 'first'), ...delay });
    const results = await times(8, (at) => stream.publish({ ...keyed(at, 'later'), ...delay }));

    expect(results.filter((result) => result instanceof Error)).toEqual([results[3]]);
    expect(results[3]).toMatchObject({
      ...REFUSED,
      details: { reused: [{ index: 0, idempotency_key: '3' }] },
      message: expect.stringMatching(/pass \{ keepFirst: true \}$/),
    });
  },
);

test.for([
  [{}, 0],
  [{}, 1],
  [{ name: 'p', firstId: 1 }, 0],
  [{ name: 'p', firstId: 1 }, 1],
])(
  'M20: a publisher with %j sends the other messages again, after %i lost responses',
  async ([options, lost]) => {
    const rig = await start();
    await rig.stream.publish([keyed(1, 'first'), keyed(3, 'first')]);
    rig.via = async (pass) => {
      const reply = await pass();
      return rig.posts.length > 1 + lost ? reply : undefined;
    };
    const publisher = rig.stream.publisher(options);
    const keys = [0, 1, 2, 3, 4, 0];
    const results = await times(keys.length, (at) => publisher.publish(keyed(keys[at], `${at}`)));

    const refusal = (key) => ({
      ...REFUSED,
      message: expect.stringMatching(`"${key}".*keepFirst`),
    });
    const stored = { outcome: 'stored' };
    expect(results).toMatchObject([stored, refusal(1), stored, refusal(3), stored, refusal(0)]);
    expect(rig.posts).toHaveLength(3 + lost);
    expect(await publisher.publish(keyed(9, 'last'))).toMatchObject(stored);
    expect(await textsOf(rig)).toEqual(['first', 'first', '0', '2', '4', 'last']);
  },
);

test('M20: a named publisher goes on if an attempt with a lost response stored the others', async () => {
  const rig = await start();
  const reused = [{ index: 1, idempotency_key: 'k' }];
  // An instance of 0.12.0 takes the second message for a duplicate, and the next one refuses it.
  rig.via = async (pass) => {
    if (rig.posts.length === 2) return problem(409, { ...REFUSED, reused });
    const reply = await pass();
    return rig.posts.length === 1 ? undefined : reply;
  };
  const publisher = rig.stream.publisher({ name: 'p' });
  const results = await times(2, (at) => publisher.publish(at ? keyed('k', 'b') : { text: 'a' }));

  expect(results).toMatchObject([{ outcome: 'duplicate' }, { code: REFUSED.code }]);
});

test('M17: keepFirst is sent only after a refusal', async () => {
  const rig = await start({ retry: { attempts: 1 } });
  const publisher = rig.stream.publisher({ keepFirst: true });

  expect(await rig.stream.publish(keyed('k', 'a'), { keepFirst: true })).toMatchObject({
    stored: 1,
  });
  expect(await rig.stream.publish(keyed('k', 'b'), { keepFirst: true })).toMatchObject({
    duplicates: 1,
  });
  expect(await publisher.publish(keyed('k', 'c'))).toMatchObject({ outcome: 'duplicate' });
  expect(rig.posts.map(asksToKeep)).toEqual([false, false, true, false, true]);
});

test('M17: it is left out again for an instance that does not know it', async () => {
  const rig = await start();
  await rig.stream.publish(keyed('k', 'a'));
  rig.via = (pass) =>
    rig.posts.length === 3
      ? problem(400, { code: 'invalid_request', field: 'keep_first' })
      : pass();

  expect(await rig.stream.publish(keyed('k', 'b'), { keepFirst: true })).toMatchObject({
    duplicates: 1,
  });
  expect(rig.posts.slice(1).map(asksToKeep)).toEqual([false, true, false, true]);
});

test('M17: it is sent at once where a repeat would store messages twice', async () => {
  const rig = await start();
  const exchange = rig.varve.exchange('amq.default');
  await exchange.publish({ ...keyed('k', 'a'), routingKey: 'q' });
  const messages = [
    { ...keyed('k', 'b'), routingKey: 'q' },
    { text: 'no key', routingKey: 's' },
  ];
  await exchange.publish(messages, { keepFirst: true });

  expect(await textsOf(rig)).toEqual(['no key']);
});

test('M17: a failure after a partial refusal says that messages may be stored', async () => {
  const rig = await start();
  const exchange = rig.varve.exchange('amq.default');
  await exchange.publish({ ...keyed('k', 'a'), routingKey: 'q' });
  rig.via = (pass, url) => (asksToKeep(url) ? problem(403, { code: 'forbidden' }) : pass());
  const messages = ['q', 's'].map((routingKey) => ({ ...keyed('k', 'b'), routingKey }));

  await expect(exchange.publish(messages, { keepFirst: true })).rejects.toMatchObject({
    code: 'forbidden',
    sideEffects: 'possible',
  });
});

test('M21: uncaught in a handler or a worker, the refusal is terminal', async () => {
  const { stream, queue } = await start();
  await stream.publish(keyed('k', 'first'));
  const handle = async () => void (await stream.publish(keyed('k', 'second')));

  expect(await queue.handler(handle, { onFailure() {} })(pushEvent({ text: 'job' }))).toMatchObject(
    {
      batchItemFailures: [
        { terminal: true, reason: expect.stringContaining('idempotency key "k"') },
      ],
    },
  );
  await queue.publish({ text: 'job' });
  await queue.work(handle, { stopWhenIdle: true, onFailure() {} });
  expect(await queue.describe()).toMatchObject({ depth: 0, kept: [{ messages: 1 }] });
});
