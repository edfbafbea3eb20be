import { test as base, expect, onTestFinished, vi } from 'vitest';
import { allViews } from '../../lib/core/groups/group-view.ts';
import { StoreError } from '../../lib/ports/store-error.ts';
import { loadQueue } from '../../lib/services/queues/sweep-queue.ts';
import { createApi } from '../support/api.ts';
import {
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

test('AM12: consumers take turns, and a higher priority goes first while it has credit', async ({
  ch,
}) => {
  await ch.assertQueue('q');
  await ch.prefetch(2);
  const workers = [
    await consume(ch, 'q'),
    await consume(ch, 'q'),
    await consume(ch, 'q', { priority: 1 }),
  ];
  await send(ch, 'q', 'abcdefg');
  expect(await Promise.all(workers.map((worker) => worker.text(2)))).toEqual(['ce', 'df', 'ab']);
  expect(await ch.checkQueue('q')).toMatchObject({ messageCount: 1, consumerCount: 3 });
  await ch.prefetch(3);
  expect(await workers[2].text(1)).toBe('g');
});

test('AM12 AM13: global prefetch bounds the channel, and unsent messages do not count as delivered', async ({
  ch,
}) => {
  await ch.assertQueue('q');
  await ch.prefetch(1, true);
  await send(ch, 'q', 'x');
  await ch.get('q');
  const workers = [await consume(ch, 'q'), await consume(ch, 'q')];
  await send(ch, 'q', 'abc');
  ch.ack((await workers[0].take(1))[0]);
  expect(await workers[1].take(1)).toMatchObject([
    { content: Buffer.from('b'), fields: { redelivered: false } },
  ]);
  await until(async () => expect((await ch.checkQueue('q')).messageCount).toBe(1));
  await ch.prefetch(1);
  expect(await workers[0].text(1)).toBe('c');
});

test('AM13: closing a channel requeues in place, but cancel and purge do not touch deliveries', async ({
  broker,
  ch,
}) => {
  await ch.assertQueue('q');
  await send(ch, 'q', 'abcde');
  await ch.prefetch(4);
  const worker = await consume(ch, 'q');
  const messages = await worker.take(4);
  await worker.cancel();
  ch.ack(messages[1]);
  expect((await ch.purgeQueue('q')).messageCount).toBe(1);
  await send(ch, 'q', 'f');
  await ch.close();
  const again = await (await consume(await broker.open(), 'q')).take(4);
  expect(again.map(({ content, fields }) => `${content} ${fields.redelivered}`)).toEqual([
    'a true',
    'c true',
    'd true',
    'f false',
  ]);
});

test('AM13: deliveries have no deadline, and a consumer without credit keeps its queue', async ({
  api,
  ch,
}) => {
  await ch.assertQueue('q', { expires: 20_000 });
  await ch.prefetch(70);
  const worker = await consume(ch, 'q');
  for (const text of numbers(70)) await send(ch, 'q', [text]).then(() => worker.take(1));
  await passSeconds(api, 70);
  await api.expire();
  ch.ackAll();
  expect(await ch.checkQueue('q')).toMatchObject({ messageCount: 0, consumerCount: 1 });
  expect(worker.messages).toEqual([]);
});

test('AM13: a lost lease closes the channel', async ({ api, broker, ch }) => {
  await ch.assertQueue('q');
  await send(ch, 'q', 'a');
  await ch.get('q');
  await api.clock.advance(31_000);
  expect((await ch.failure).code).toBe(406);
  expect(await drain(await broker.open(), 'q')).toBe('a');
});

test('AM13: scattered acks and requeues settle each message once', async ({ api, broker, ch }) => {
  await ch.assertQueue('q');
  const done = [];
  for (const prefetch of [7, 100, 0]) {
    const own = await broker.open();
    await own.prefetch(prefetch);
    await own.consume('q', (message) => {
      if (message.content % 3 === 0 && !message.fields.redelivered) return own.nack(message);
      done.push(String(message.content));
      own.ack(message);
    });
  }
  await send(ch, 'q', numbers(3_000));
  await until(async () => expect((await api.call('GET /v1/queues/q')).json().depth).toBe(0));
  expect(done.sort((a, b) => a - b)).toEqual(numbers(3_000));
});

test('AM5: priorities and the single active consumer', async ({ broker, ch }) => {
  await ch.assertQueue('q', {
    maxPriority: 5,
    arguments: { 'x-queue-type': 'priority', 'x-single-active-consumer': true },
  });
  for (const priority of [1, 5, 3]) await send(ch, { key: 'q', priority }, String(priority));
  const [first, second] = [await consume(ch, 'q'), await consume(await broker.open(), 'q')];
  await send(ch, 'q', 'ab');
  expect(await first.text(5)).toBe('531ab');
  await ch.close();
  expect(await second.text(5)).toBe('531ab');
});

test('AM12: new consumers follow settings that changed since the last one', async ({ api, ch }) => {
  await ch.assertQueue('q');
  await (await consume(ch, 'q')).cancel();
  await api.call('PATCH /v1/queues/q', { body: { single_active_consumer: true } });
  const [first, second] = [await consume(ch, 'q'), await consume(ch, 'q')];
  await send(ch, 'q', 'ab');
  await until(() => expect([...first.messages, ...second.messages]).toHaveLength(2));
  expect(second.messages).toEqual([]);
  await ch.close();
  const received = await api.call('POST /v1/queues/q/receive', { body: { member: 'w', max: 2 } });
  expect(received.json().messages).toHaveLength(2);
});

test('AM3: deleting a queue cancels its consumers, whose acks still succeed', async ({ ch }) => {
  await ch.assertQueue('q');
  await send(ch, 'q', 'ab');
  await ch.prefetch(1);
  const worker = await consume(ch, 'q');
  const [message] = await worker.take(1);
  expect((await ch.deleteQueue('q')).messageCount).toBe(1);
  expect(await worker.take(1)).toEqual([null]);
  expect(await codeOf(ch, () => ch.ack(message))).toBe(200);
});

test('AM6 AM7: temporary queues end with their last consumer or their connection', async ({
  api,
  broker,
  ch,
}) => {
  const names = async (kind = 'queues') =>
    (await api.call(`GET /v1/${kind}`)).json().items.map(({ name }) => name);
  const { queue } = await ch.assertQueue('', { exclusive: true });
  await ch.assertQueue('auto', { autoDelete: true });
  const server = await broker.open();
  const [first, requests, replies] = [
    await consume(ch, 'auto'),
    await consume(server, 'auto'),
    await consume(ch, 'amq.rabbitmq.reply-to', { noAck: true }),
  ];
  await first.cancel();
  await send(ch, { key: 'auto', replyTo: 'amq.rabbitmq.reply-to' }, 'a');
  await send(server, (await requests.take(1))[0].properties.replyTo, 'b');
  expect(await replies.text(1)).toBe('b');
  await Promise.all([requests.cancel(), ch.close()]);
  expect(await names()).toEqual([queue]);
  await ch.client.close();
  expect([await names(), await names('streams')]).toEqual([[], []]);
  expect((await api.call('GET /v1/definitions')).json().streams).toEqual([]);
});

test('AM5 AM9: delivery limits, rejections and expirations dead-letter with x-death', async ({
  api,
  ch,
}) => {
  await ch.assertQueue('dead');
  await ch.assertQueue('q', {
    deadLetterExchange: '',
    deadLetterRoutingKey: 'dead',
    arguments: { 'x-delivery-limit': 1 },
  });
  const dead = await consume(ch, 'dead');
  await send(ch, 'q', 'ab');
  for (const [count, requeue] of [
    [undefined, true],
    [1, true],
    [undefined, false],
  ]) {
    const message = await ch.get('q');
    expect(message.properties.headers['x-delivery-count']).toBe(count);
    ch.reject(message, requeue);
  }
  await send(ch, { key: 'q', expiration: 5_000 }, 'c');
  await api.clock.advance(6_000);
  await api.expire();
  const time = { '!': 'timestamp', value: expect.closeTo(api.clock.nowMs() / 1_000, -2) };
  expect((await dead.take(3)).map(({ properties }) => properties)).toMatchObject(
    ['delivery_limit', 'rejected', 'expired'].map((reason) => ({
      expiration: undefined,
      headers: { 'x-death': [{ queue: 'q', reason, count: 1, time }] },
    })),
  );
});

test('AM13: many claims are requeued in few writes, and count towards the delivery limit', async ({
  api,
  ch,
}) => {
  await ch.assertQueue('q', { arguments: { 'x-delivery-limit': 1 } });
  await send(ch, 'q', numbers(70));
  const writes = vi.spyOn(api.components.groups, 'change');
  for (const left of [70, 0]) {
    for (const text of numbers(70)) expect(String((await ch.get('q')).content)).toBe(text);
    writes.mockClear();
    await ch.recover();
    expect(writes.mock.calls.length).toSatisfy((count) => count > 0 && count < 10);
    expect((await ch.checkQueue('q')).messageCount).toBe(left);
  }
});

test('AM13: deliveries that arrive one by one share claims, and still settle one by one', async ({
  api,
  ch,
}) => {
  await ch.assertQueue('q', { arguments: { 'x-delivery-limit': 5 } });
  await send(ch, 'q', numbers(100));
  const getEach = async (count) => {
    const messages = [];
    while (messages.length < count) messages.push(await ch.get('q'));
    return messages;
  };
  const openClaims = async () =>
    allViews((await loadQueue(api.components, 'q')).view).flatMap(({ state }) => [...state.claims]);
  await getEach(100);
  expect((await openClaims()).length).toBeLessThanOrEqual(32);
  await ch.recover();
  const [first, ...others] = await getEach(100);
  expect((await openClaims()).length).toBeLessThanOrEqual(32);
  await passSeconds(api, 35);

  // The message rejoins the claim that it left, where its next requeue must not look like a retry.
  ch.nack(first);
  const again = await ch.get('q');
  await send(ch, 'q', numbers(40));
  await getEach(40);
  ch.nack(again);
  for (const message of others) ch.ack(message);
  expect((await ch.get('q', { noAck: true })).properties.headers['x-delivery-count']).toBe(3);
  await ch.recover();
  expect((await ch.checkQueue('q')).messageCount).toBe(40);
  expect(await openClaims()).toEqual([]);
});

base('AM13: a merge of claims with an unknown outcome settles nothing', async () => {
  const api = runningApi();
  const broker = await startBroker(api);
  const ch = await broker.open();
  await ch.assertQueue('q');
  await send(ch, 'q', numbers(40));
  const { groups } = api.components;
  const change = groups.change.bind(groups);
  vi.spyOn(groups, 'change').mockImplementation(async (...args) => {
    const outcome = await change(...args);
    if (args.at(-1).claims?.length > 1)
      throw new StoreError('no response', { kind: 'unavailable', sideEffects: 'possible' });
    return outcome;
  });
  const getAll = async () => {
    while (await ch.get('q'));
    ch.ackAll();
  };
  expect(await codeOf(ch, getAll)).toBe(541);
  vi.restoreAllMocks();
  await passSeconds(api, 35);
  expect((await (await broker.open()).checkQueue('q')).messageCount).toBe(40);
});

base('AM13: acks share a write, which starts after 20 ms or with the next method', async () => {
  const api = createApi();
  onTestFinished(() => api.close());
  const ch = await (await startBroker(api)).open();
  const other = await ch.client.createChannel();
  await ch.assertQueue('q');
  await send(ch, 'q', 'abcd');
  await ch.prefetch(4);
  const consumer = await consume(ch, 'q');
  const [a, b, c, d] = await consumer.take(4);
  await consumer.cancel();
  const writes = vi.spyOn(api.components.groups, 'change');
  const ackSeparately = async (...messages) => {
    for (const message of messages) {
      ch.ack(message);
      await other.checkQueue('q');
    }
  };
  await ackSeparately(a, b);
  await ch.checkQueue('q');
  expect(writes).toHaveBeenCalledTimes(1);
  await ackSeparately(c, d);
  await other.checkQueue('q');
  await api.clock.advance(20);
  await until(async () => expect((await api.call('GET /v1/queues/q')).json().depth).toBe(0));
  expect(writes).toHaveBeenCalledTimes(2);
});

test('Q12: a requeued message waits for the backoff of its queue', async ({ api, ch }) => {
  await api.call('PUT /v1/queues/slow', { body: { backoff: { base: '5s' } } });
  await send(ch, 'slow', 'ab');
  await ch.prefetch(1);
  const consumer = await consume(ch, 'slow');

  ch.nack((await consumer.take(1))[0]);
  const [second] = await consumer.take(1);
  ch.ack(second);
  await passSeconds(api, 5);

  expect(String(second.content) + (await consumer.text(1))).toBe('ba');
});

/** amqplib has no methods for transactions, so these are the ids of the request and its response. */
const TX = { select: 0x5a_000a, selectOk: 0x5a_000b, commit: 0x5a_0014, commitOk: 0x5a_0015 };

/** Each message is in a claim of its own, from a queue with a backoff. */
async function getSeparately({ api, ch }, texts: string) {
  await api.call('PUT /v1/queues/slow', { body: { backoff: { base: '1h', cap: '1h' } } });
  for (const text of texts) ch.sendToQueue('slow', Buffer.from(text));
  const messages = [];
  while (messages.length < texts.length) messages.push(await ch.get('slow'));
  return messages;
}

for (const [name, requeue] of Object.entries({
  'a nack of each': (ch, messages) => messages.map((message) => ch.nack(message)),
  'a reject of each': (ch, messages) => messages.map((message) => ch.reject(message)),
  'a nack with multiple': (ch, messages) => ch.nack(messages.at(-1), true),
  recover: (ch) => ch.recover(),
}))
  test(`Q12: the messages of several claims wait for the backoff after ${name}`, async ({
    api,
    ch: { client },
  }) => {
    const ch = await client.createChannel();
    const messages = await getSeparately({ api, ch }, 'abcd');
    // A commit applies the settlements together, however their frames arrive.
    await ch.rpc(TX.select, {}, TX.selectOk);
    await requeue(ch, messages);
    await ch.rpc(TX.commit, {}, TX.commitOk);

    expect(await drain(ch, 'slow')).toBe('');
    await api.call('POST /v1/queues/slow/retry', { body: {} });
    expect(await drain(ch, 'slow')).toBe('abcd');
  });

test('Q12: closing a channel with several whole claims counts a delivery, and causes no wait', async ({
  api,
  ch,
}) => {
  const texts = 'abcd';
  await getSeparately({ api, ch }, texts);
  await ch.close();

  const received = await api.call('POST /v1/queues/slow/receive', { body: { max: 10 } });
  expect(received.json().messages).toMatchObject([...texts].map(() => ({ attempt: 2 })));
});

test('AM12: get counts the messages that remain, including those just published or requeued', async ({
  ch,
}) => {
  await ch.assertQueue('q');
  await send(ch, 'q', 'abc');
  const first = await ch.get('q');
  await send(ch, 'q', 'de');
  const second = await ch.get('q');
  ch.ack(second);
  ch.nack(first);
  const third = await ch.get('q');

  expect([first, second, third].map(({ fields }) => fields.messageCount)).toEqual([2, 3, 3]);
});

test('AM13: a requeued message is not overtaken while its write is slow', async ({ api, ch }) => {
  await ch.assertQueue('q');
  await send(ch, 'q', 'abc');
  await ch.prefetch(2);
  const consumer = await consume(ch, 'q');
  const [first] = await consumer.take(2);
  const { groups } = api.components;
  const { change } = groups;
  groups.change = async (...args) => {
    groups.change = change;
    await api.clock.wait(40, new AbortController().signal);
    return await change(...args);
  };

  ch.nack(first);

  expect(await consumer.text(1)).toBe('a');
});
