/** Length limits, expiry and timeouts of queues that are declared over AMQP. */
import { test as base, expect, onTestFinished } from 'vitest';
import {
  bodies,
  codeOf,
  consume,
  drain,
  numbers,
  passSeconds,
  runningApi,
  send,
  startBroker,
  test,
  until,
} from './broker.ts';

const declare = (ch, name, args) => ch.assertQueue(name, { arguments: args });
const to = (queue) => ({ 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue });
const described = async (api, name) => (await api.call(`GET /v1/queues/${name}`)).json();

for (const [limit, value] of [
  ['x-max-length', 1],
  ['x-max-length-bytes', 3],
]) {
  test(`Q13: ${limit} counts neither unacknowledged messages nor their headers`, async ({ ch }) => {
    await declare(ch, 'q', { [limit]: value });
    await declare(ch, 'strict', { [limit]: value, 'x-overflow': 'reject-publish' });

    for (const [key, confirms, left] of [
      ['q', [true, true], 'two'],
      ['strict', [true, false], 'one'],
    ]) {
      const target = { key, headers: { padding: 'x'.repeat(50) } };
      await send(ch, target, ['old']);
      const held = await ch.get(key);
      expect(await send(ch, target, ['one', 'two'])).toEqual(confirms);
      ch.ack(held);
      expect(await drain(ch, key)).toBe(left);
      expect(await send(ch, target, ['end'])).toEqual([true]);
      expect(await drain(ch, key)).toBe('end');
    }
  });

  test(`Q13: a requeued message counts towards ${limit} again`, async ({ ch }) => {
    await declare(ch, 'q', { [limit]: value });
    await send(ch, 'q', ['old']);
    const held = await ch.get('q');
    await send(ch, 'q', ['new']);

    ch.nack(held);

    expect(await drain(ch, 'q')).toBe('new');
  });

  for (const overflow of ['drop-head', 'reject-publish'])
    test(`Q13: a burst passes ${limit} with ${overflow} as far as consumers have credit`, async ({
      ch,
    }) => {
      await declare(ch, 'idle', { [limit]: 0, 'x-overflow': overflow });
      await declare(ch, 'busy', { [limit]: value, 'x-overflow': overflow });
      const idle = await consume(ch, 'idle', { noAck: true });
      await ch.prefetch(2);
      const busy = await consume(ch, 'busy');

      expect(await send(ch, 'idle', numbers(100))).not.toContain(false);
      await send(ch, 'busy', ['aaa', 'bbb', 'ccc', 'ddd', 'eee']);

      expect(bodies(await idle.take(100))).toEqual(numbers(100));
      expect(await busy.text(2)).toBe('aaabbb');
      expect(await drain(ch, 'busy')).toBe(overflow === 'drop-head' ? 'eee' : 'ccc');
    });
}

for (const [what, args, options] of [
  ['queue', { 'x-message-ttl': 0 }, {}],
  ['priority queue', { 'x-message-ttl': 0, 'x-max-priority': 5 }, { priority: 3 }],
  ['message', {}, { expiration: '0' }],
])
  test(`Q13: a TTL of 0 on the ${what} expires only what no consumer has credit for`, async ({
    ch,
  }) => {
    await declare(ch, 'dead');
    await declare(ch, 'q', { ...args, ...to('dead') });
    const target = { key: 'q', ...options };
    await send(ch, target, 'x');
    await ch.prefetch(2);
    const consumer = await consume(ch, 'q');

    await send(ch, target, 'abc');
    const [a, b] = await consumer.take(2);
    ch.ack(a);
    await send(ch, target, 'de');
    const [d] = await consumer.take(1);
    ch.nack(b);

    expect(bodies([a, b, d])).toEqual(['a', 'b', 'd']);
    expect(await (await consume(ch, 'dead', { noAck: true })).text(4)).toBe('xceb');
    expect(consumer.messages).toEqual([]);
  });

test('Q5 Q13: a queue declared over HTTP keeps counting its unacknowledged messages', async ({
  api,
  ch,
}) => {
  await api.call('PUT /v1/queues/q', { body: { max_length: 1 } });
  await declare(ch, 'q', { 'x-max-length': 1 });
  await send(ch, 'q', ['old']);
  await ch.get('q');

  await send(ch, 'q', ['new']);

  expect(await ch.get('q')).toBe(false);
});

base(
  'Q13: the credit of a server that has stopped answering ends with its membership',
  async () => {
    const api = runningApi({ store: 'aws' });
    const ch = await (await startBroker(api)).open();
    await declare(ch, 'q', { 'x-message-ttl': 0 });
    const consumer = await consume(ch, 'q');
    await send(ch, 'q', 'a');
    ch.ack((await consumer.take(1))[0]);
    await ch.checkQueue('q');
    const { receiveBatchers } = api.components;
    const batcher = receiveBatchers.of({ stream: 'q', group: 'varve.queue' });
    const [submit, resumed] = [batcher.submit.bind(batcher), Promise.withResolvers()];
    batcher.submit = (plan) => resumed.promise.then(() => submit(plan));
    onTestFinished(resumed.resolve);

    await api.call('POST /v1/queues/q/messages', { body: 'b' });
    expect(await described(api, 'q')).toMatchObject({ ready: 1, dropped: 0 });
    await passSeconds(api, 40);
    await api.expire();

    expect(api.components.metrics.dropped.expired.value()).toBe(1);
  },
);

test('Q5: reject-publish-dlx refuses a message and dead-letters it', async ({ api, ch }) => {
  await declare(ch, 'dead');
  await declare(ch, 'q', { 'x-max-length': 1, 'x-overflow': 'reject-publish-dlx', ...to('dead') });

  expect(await send(ch, 'q', 'abc')).toEqual([true, false, false]);
  expect((await api.call('POST /v1/queues/q/messages', { body: 'd' })).status).toBe(409);

  const { properties } = await ch.get('dead');
  expect(properties.headers['x-death']).toMatchObject([{ queue: 'q', reason: 'maxlen' }]);
  expect([await drain(ch, 'q'), await drain(ch, 'dead')]).toEqual(['a', 'cd']);
});

test('Q4: a quorum queue counts deliveries without a limit', async ({ ch }) => {
  const counts = [];
  for (const type of ['quorum', 'classic']) {
    await declare(ch, type, { 'x-queue-type': type });
    await send(ch, type, 'a');
    ch.nack(await ch.get(type));
    counts.push((await ch.get(type)).properties.headers['x-delivery-count']);
  }
  expect(counts).toEqual([1, undefined]);
});

test('DL5 DL7: a republished message keeps its history, and is no cycle', async ({ api, ch }) => {
  await declare(ch, 'work', { 'x-message-ttl': 60_000, ...to('wait') });
  await declare(ch, 'wait', { 'x-message-ttl': 0, ...to('work') });
  const earlier = { queue: 'work', reason: 'expired', count: 4 };
  let headers = {
    'x-death': [earlier, 'junk', { ...earlier, count: 1 }],
    'x-first-death-queue': 'work',
  };

  for (const count of [1, 2, 3]) {
    await send(ch, { key: 'wait', headers }, 'a');
    ({ headers } = (await ch.get('work', { noAck: true })).properties);
    expect(headers).toMatchObject({
      'x-death': [
        { queue: 'wait', count },
        { queue: 'work', count: 5 },
      ],
      'x-first-death-queue': 'work',
    });
    expect(headers['x-death'][1]).not.toHaveProperty('republished');
  }

  await send(ch, { key: 'work', headers: { ...headers, 'x-death': 'junk' } }, 'a');
  await api.call('POST /v1/queues/work/messages', { body: { messages: [{ text: 'a', headers }] } });
  for (const _ of 'ab') expect((await ch.get('work')).properties.headers ?? {}).toEqual({});
});

test('AM16: headers may fill a frame, and a filter value may be a number', async ({ ch }) => {
  await declare(ch, 'q');
  // amqplib encodes headers into a buffer of 64 KiB.
  const headers = {
    trace: Buffer.alloc(30_000),
    text: '\u0001'.repeat(30_000),
    'x-stream-filter-value': 7,
  };

  expect(await send(ch, { key: 'q', headers }, 'a')).toEqual([true]);

  expect((await ch.get('q')).properties.headers).toEqual(headers);
});

test('AM13: scattered unacknowledged messages do not stop deliveries', async ({ ch }) => {
  await declare(ch, 'q');
  await send(ch, 'q', numbers(17_000));
  const consumer = await consume(ch, 'q');
  for (const message of await consumer.take(17_000))
    if (message.fields.deliveryTag % 2 === 0) ch.ack(message);
  await ch.checkQueue('q');

  await send(ch, 'q', 'a');

  expect(await consumer.text(1)).toBe('a');
});

test('AM12: the consumers of a channel take turns at a global prefetch', async ({ ch }) => {
  const consumers = ['a', 'b', 'c', 'empty'];
  for (const name of consumers) await declare(ch, name);
  for (const name of 'abc') await send(ch, name, name.repeat(name === 'c' ? 2 : 20));
  await ch.prefetch(1, true);
  const messages = [];
  for (const name of consumers) await ch.consume(name, (message) => messages.push(message));

  for (let count = 1; count <= 20; count++) {
    await until(() => expect(messages).toHaveLength(count));
    await ch.checkQueue('a');
    ch.ack(messages.at(-1));
  }

  const served = Object.groupBy(bodies(messages), String);
  expect(served.c).toHaveLength(2);
  expect(Math.abs(served.a.length - served.b.length)).toBeLessThanOrEqual(2);
});

for (const place of ['queue', 'consumer'])
  test(`AM13: x-consumer-timeout on the ${place} returns the messages of a hung consumer`, async ({
    api,
    broker,
    ch,
  }) => {
    const timeout = { 'x-consumer-timeout': 60_000 };
    await declare(ch, 'q', place === 'queue' ? timeout : {});
    const consumer = await consume(ch, 'q', { arguments: place === 'queue' ? {} : timeout });
    await send(ch, 'q', 'a');
    const [prompt] = await consumer.take(1);
    await passSeconds(api, 20);
    await send(ch, 'q', 'b');
    await consumer.take(1);
    ch.ack(prompt);
    await ch.checkQueue('q');

    await passSeconds(api, 45);
    expect(await described(api, 'q')).toMatchObject({ unacknowledged: 1 });
    await passSeconds(api, 20);

    expect(await ch.failure).toMatchObject({
      code: 406,
      message: expect.stringContaining('consumer timeout'),
    });
    expect(await drain(await broker.open(), 'q')).toBe('b');
    const invalid = (one) => consume(one, 'q', { arguments: { 'x-consumer-timeout': '1m' } });
    expect(await codeOf(broker.open(), invalid)).toBe(406);
  });

for (const store of ['embedded', 'aws'])
  base(`DL6: a full destination holds up only its own dead letters (${store})`, async () => {
    const api = runningApi({ store });
    const ch = await (await startBroker(api)).open();
    await ch.assertExchange('dlx', 'direct');
    await declare(ch, 'q', { 'x-dead-letter-exchange': 'dlx' });
    for (const name of 'abc') {
      await declare(
        ch,
        name,
        name === 'b' ? {} : { 'x-max-length': 1, 'x-overflow': 'reject-publish' },
      );
      await ch.bindQueue(name, 'dlx', name);
    }
    await ch.bindQueue('q', 'amq.fanout', '');
    const texts = ['a1', 'a2', 'b1', 'c1', 'a3', 'c2', 'c3', 'b2', 'a4', 'a5', 'b3'];
    for (const text of texts) {
      await send(ch, { exchange: 'amq.fanout', key: text[0] }, [text]);
      ch.reject(await ch.get('q'), false);
    }

    expect(await drain(ch, 'b')).toBe('b1b2b3');
    expect(await described(api, 'q')).toMatchObject({ dead_lettering: 6, dropped: 0 });
    const received = { a: '', c: '' };
    for (const _ of 'abcde') {
      for (const name of 'ac') received[name] += await drain(ch, name);
      await passSeconds(api, 6);
      await api.expire();
    }

    expect(received).toEqual({ a: 'a1a2a3a4a5', c: 'c1c2c3' });
    expect(await described(api, 'q')).toMatchObject({ dead_lettering: 0, dropped: 0 });
  });
