/** The client's idempotency keys, with requests and responses that get lost. */
import { expect, test } from 'vitest';
import { pushEvent } from '../../lib/testing/testing.ts';
import { start, times } from './proxied-client.ts';

const keyed = (key) => ({ text: `${key}`, idempotencyKey: key });
const numbers = (count) => Array.from({ length: count }, (_, at) => at);
const textsOf = async ({ read }) => (await read()).map((message) => message.text());

/** Loses the next publish, before or after the server has it. */
function lose(rig, what) {
  const { via } = rig;
  rig.via = async (pass) => {
    rig.via = via;
    if (what === 'response') await pass();
  };
}

test.for([
  ['messages with keys', [keyed('a'), keyed(7)], {}],
  ['one message and a key', [{ text: 'a' }], { idempotencyKey: 7 }],
  [
    'many messages and a key',
    numbers(150).map((at) => ({ text: `${at}` })),
    { idempotencyKey: 'k' },
  ],
])('M12: a call with %s is retried after a lost response', async ([, messages, options]) => {
  const rig = await start();
  for (const destination of [rig.stream, rig.queue]) {
    lose(rig, 'response');
    expect(await destination.publish(messages, options)).toMatchObject({
      stored: 0,
      duplicates: messages.length,
    });
  }
  expect(await textsOf(rig)).toEqual(messages.map(({ text }) => text));
});

test('M12: so is a delayed message, and a call to an exchange or a super stream', async () => {
  const rig = await start();
  const parts = rig.varve.superStream('p');
  await parts.declare({ partitions: 1, idempotencyWindow: '1h' });

  lose(rig, 'response');
  expect(await rig.stream.publish({ ...keyed('a'), delay: '1h' })).toMatchObject({ duplicates: 1 });
  lose(rig, 'response');
  expect(
    await rig.varve.exchange('amq.default').publish({ ...keyed('b'), routingKey: 's' }),
  ).toMatchObject({
    destinations: [{ outcome: 'duplicate' }],
  });
  lose(rig, 'response');
  expect(await parts.publish({ ...keyed('c'), key: 'k' })).toMatchObject([
    { outcome: 'duplicate' },
  ]);
});

test('M12: a call in which a message lacks a key is not retried', async () => {
  const rig = await start();
  lose(rig, 'response');

  await expect(rig.stream.publish([keyed('a'), { text: 'b' }])).rejects.toMatchObject({
    sideEffects: 'possible',
  });
  expect(await textsOf(rig)).toEqual(['a', 'b']);
});

test.for(['request', 'response'])(
  'M12 P13: after a lost %s, the combined calls with keys are retried together and in order',
  async (what) => {
    let draws = 0;
    // Each later call draws a shorter pause.
    const rig = await start({ retry: { firstMs: 40 }, random: () => 0.99 - ++draws / 25 });
    lose(rig, what);
    const results = await times(20, (at) =>
      rig.stream.publish(at === 3 ? { text: '3' } : keyed(at)),
    );

    expect(results.filter((result) => result instanceof Error)).toEqual([results[3]]);
    expect(await textsOf(rig)).toEqual(
      numbers(20)
        .filter((at) => at !== 3 || what === 'response')
        .map(String),
    );
    expect(rig.posts).toHaveLength(2);
  },
);

test('M12 P13: a call that is aborted during the shared pause leaves the others', async () => {
  const abort = new AbortController();
  const rig = await start({ onRetry: () => abort.abort(new Error('stop')) });
  lose(rig, 'request');
  const results = await times(3, (at) =>
    rig.stream.publish(keyed(at), at === 0 ? { signal: abort.signal } : {}),
  );

  expect(results).toMatchObject([{ message: 'stop' }, { stored: 1 }, { stored: 1 }]);
  expect(await textsOf(rig)).toEqual(['1', '2']);
});

test('M12 P13: calls with one key share a request, and only the first is stored', async () => {
  const rig = await start();

  expect(
    await times(2, () => rig.stream.publish({ text: 'a' }, { idempotencyKey: 'k' })),
  ).toMatchObject([
    { stored: 1, duplicates: 0 },
    { stored: 0, duplicates: 1 },
  ]);
  expect(rig.posts).toHaveLength(1);
});

test.for(['request', 'response'])(
  'M12: after a lost %s, an unnamed publisher stores each message once and in order',
  async (what) => {
    const rig = await start();
    const publisher = rig.stream.publisher();
    lose(rig, what);
    const results = await times(250, (at) => publisher.publish(keyed(at)));

    expect(results.filter(({ outcome }) => outcome === 'duplicate')).toHaveLength(
      what === 'request' ? 0 : 100,
    );
    expect(await textsOf(rig)).toEqual(numbers(250).map(String));
    expect(rig.posts).toHaveLength(4);
  },
);

test('M12: of a mixed batch, a publisher retries only the messages with a key', async () => {
  const rig = await start();
  const publisher = rig.stream.publisher();
  lose(rig, 'response');

  expect(
    await times(3, (at) => publisher.publish(at === 1 ? { text: '1' } : keyed(at))),
  ).toMatchObject([
    { outcome: 'duplicate' },
    { sideEffects: 'possible' },
    { outcome: 'duplicate' },
  ]);
  expect(await textsOf(rig)).toEqual(['0', '1', '2']);
});

test('M12: a publisher does not linger with a full batch of keys', async () => {
  const rig = await start();
  const publisher = rig.stream.publisher({ lingerMs: 3_600_000 });

  expect(await times(100, (at) => publisher.publish(keyed(at)))).toMatchObject(
    numbers(100).map((offset) => ({ offset })),
  );
});

test('M12: a publisher divides a batch whose keys and values exceed the limit', async () => {
  const rig = await start();
  const publisher = rig.stream.publisher();
  await times(120, (id) => publisher.publish({ ...keyed(id), headers: { id } }));

  expect(await textsOf(rig)).toEqual(numbers(120).map(String));
});

test.for([[''], ['é'.repeat(128)], ['\ud800'], [2 ** 53], [Number.NaN], [null], [{}]])(
  'M12: invalid key %# is refused before it is sent',
  async ([idempotencyKey]) => {
    const { stream, posts } = await start();
    const error = { details: { field: 'idempotencyKey' } };

    await expect(stream.publish({ text: '', idempotencyKey })).rejects.toMatchObject(error);
    await expect(stream.publish({ text: '' }, { idempotencyKey })).rejects.toMatchObject(error);
    expect(posts).toEqual([]);
  },
);

test('M12: a call cannot have a key beside those of its messages', async () => {
  const { stream } = await start();

  await expect(stream.publish(keyed('a'), { idempotencyKey: 'k' })).rejects.toThrow('not both');
});

test('M10: a message that was read is published again, and pushEvent shows no key', async () => {
  const rig = await start();
  await rig.stream.publish(keyed('a'));
  const onWarning = (warning) => expect.fail(warning);

  expect(await rig.stream.publish(await rig.read())).toMatchObject({ stored: 1 });
  expect(pushEvent(keyed('a'), { time: 0, onWarning })).toEqual(
    pushEvent({ text: 'a' }, { time: 0 }),
  );
});
