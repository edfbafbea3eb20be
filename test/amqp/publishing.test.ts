import { expect, vi } from 'vitest';
import { StoreError } from '../../lib/ports/store-error.ts';
import { bodies, codeOf, consume, drain, numbers, send, test } from './broker.ts';

test('AM3 AM6: standard exchanges route, and bindings are shared with HTTP', async ({
  api,
  ch,
}) => {
  await ch.assertQueue('q');
  await ch.bindQueue('q', 'amq.topic', 'eu.#');
  await ch.bindExchange('amq.topic', 'amq.fanout', '');
  await api.call('POST /v1/exchanges/amq.match/bindings', {
    body: { destination_type: 'queue', destination: 'q', arguments: { n: 1 } },
  });
  await send(ch, { exchange: 'amq.fanout', key: 'eu.se' }, 'a');
  await send(ch, { exchange: 'amq.direct', key: 'eu.se' }, 'b');
  await send(ch, { exchange: 'amq.match', headers: { n: 1 } }, 'c');
  await ch.unbindQueue('q', 'amq.match', '', { n: 1 });
  await send(ch, { exchange: 'amq.match', headers: { n: 1 } }, 'd');
  expect((await ch.get('')).fields).toMatchObject({
    exchange: 'amq.fanout',
    routingKey: 'eu.se',
    messageCount: 1,
  });
  expect(await drain(ch, 'q')).toBe('c');
});

test('AM4: reply codes', async ({ broker, ch }) => {
  await ch.assertQueue('q');
  await ch.assertQueue('mine', { exclusive: true });
  await consume(ch, (await ch.assertQueue('busy')).queue);
  await ch.assertExchange('x', 'direct', { internal: true });
  await ch.bindQueue('q', 'x', '');
  await send(ch, 'q', 'a');
  const cases = {
    200: [
      (c) => c.assertQueue('q', { maxPriority: 0 }),
      (c) => c.assertExchange('y', 'topic', { alternateExchange: '' }),
      (c) =>
        Promise.all(
          [true, false].map((durable) => c.assertQueue('own', { exclusive: true, durable })),
        ),
      (c) => c.deleteQueue('no'),
      (c) => c.deleteExchange('no'),
      (c) => c.unbindQueue('no', 'no', ''),
      (c) => c.cancel('no'),
      (c) => send(c, 'mine', 'a'),
      (c) => c.assertExchange('amq.topic', 'topic'),
    ],
    403: [
      (c) => c.assertQueue('amq.gen-1'),
      (c) => c.assertExchange('amq.x', 'topic'),
      (c) => c.deleteExchange('amq.topic'),
      (c) => c.bindQueue('q', '', ''),
      (c) => send(c, { exchange: 'x' }, 'a'),
      (c) => consume(c, 'busy', { exclusive: true }),
      (c) => consume(c, 'amq.delayed-x'),
    ],
    404: [
      (c) => c.checkQueue('é'.repeat(127)),
      (c) => c.checkQueue('varve.presence'),
      (c) => c.checkExchange('no'),
      (c) => send(c, { exchange: 'no' }, 'a'),
      (c) => consume(c, 'no'),
    ],
    405: [
      (c) => c.checkQueue('mine'),
      (c) => c.deleteQueue('mine'),
      (c) => c.get('mine'),
      (c) => c.assertQueue('q', { exclusive: true }),
    ],
    406: [
      (c) => c.assertQueue('q', { durable: false }),
      (c) => c.assertQueue('q', { maxLength: 1 }),
      (c) => c.assertExchange('amq.direct', 'topic'),
      (c) => c.assertExchange('d', 'x-delayed-message'),
      (c) => c.deleteQueue('q', { ifEmpty: true }),
      (c) => c.deleteQueue('busy', { ifUnused: true }),
      (c) => c.deleteExchange('x', { ifUnused: true }),
      (c) => c.ack({ fields: { deliveryTag: 9 } }),
      (c) => send(c, { userId: 'other' }, 'a'),
      (c) => send(c, 'q', [Buffer.alloc(2 ** 20 + 1)]),
      (c) => send(c, { replyTo: 'amq.rabbitmq.reply-to' }, 'a'),
    ],
    530: [(c) => Promise.all([1, 2].map(() => consume(c, 'busy', { consumerTag: 't' })))],
  };
  for (const [code, acts] of Object.entries(cases))
    for (const act of acts)
      expect(await codeOf(broker.open(), act), String(act)).toBe(Number(code));
});

test('AM10: only the messages before an invalid one are stored and confirmed', async ({
  broker,
  ch,
}) => {
  await ch.assertQueue('q');
  const confirms = await Promise.all([
    send(ch, 'q', 'abc'),
    send(ch, { key: 'q', expiration: 'soon' }, 'd'),
    send(ch, 'q', 'e'),
  ]);
  expect(confirms).toEqual([[true, true, true], [false], [false]]);
  expect((await ch.failure).message).toContain('expiration must be');
  expect(await drain(await broker.open(), 'q')).toBe('abc');
});

test('AM10: bursts may exceed the limits of one request', async ({ ch }) => {
  const deduplicating = {
    arguments: {
      'x-message-deduplication': true,
      'x-cache-size': 1_000,
      'x-deduplication-header': 'id',
    },
  };
  await ch.assertExchange('x', 'fanout', deduplicating);
  await ch.assertQueue('unique', deduplicating);
  await ch.assertQueue('q');
  for (const [queue, exchange] of [
    ['q', 'x'],
    ['q', 'amq.fanout'],
    ['unique', 'amq.fanout'],
  ])
    await ch.bindQueue(queue, exchange, '');
  for (const exchange of ['x', 'amq.fanout'])
    await Promise.all(
      numbers(300).map((n) => send(ch, { exchange, headers: { id: n % 250 } }, 'a')),
    );
  await send(ch, 'q', Array(10).fill(Buffer.alloc(1_000_000)));
  expect([
    (await ch.checkQueue('q')).messageCount,
    (await ch.checkQueue('unique')).messageCount,
  ]).toEqual([560, 250]);
});

test('AM11: each message is returned, confirmed or rejected separately', async ({ ch }) => {
  await ch.assertQueue('q', { maxLength: 2, overflow: 'reject-publish' });
  const returned = [];
  ch.on('return', (message) => returned.push(message));
  expect(
    await Promise.all([
      send(ch, { key: 'q', mandatory: true }, 'abcd'),
      send(ch, { key: 'no', mandatory: true }, 'e'),
      send(ch, 'no', 'f'),
    ]),
  ).toEqual([[true, true, false, false], [true], [true]]);
  expect(bodies(returned)).toEqual(['e']);
});

test('AM11: a store failure is a nack, or closes a connection without confirms', async ({
  api,
  ch,
}) => {
  await ch.assertQueue('q');
  vi.spyOn(api.components.appends, 'submit').mockRejectedValue(
    new StoreError('down', { kind: 'unavailable', sideEffects: 'none' }),
  );
  expect(await send(ch, 'q', 'a')).toEqual([false]);
  (await ch.client.createChannel()).sendToQueue('q', Buffer.from('b'));
  expect((await ch.failure).code).toBe(541);
  expect(api.errors.splice(0)).toHaveLength(2);
});

test('AM5: delayed exchanges deliver by due time and remove x-delay', async ({ api, ch }) => {
  await ch.assertQueue('q');
  await ch.assertExchange('x', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await ch.assertExchange('y', 'fanout', { arguments: { 'x-delayed-exchange': true } });
  for (const exchange of 'xy') await ch.bindQueue('q', exchange, '');
  await send(ch, { exchange: 'x', headers: { 'x-delay': 60_000 } }, 'a');
  await send(ch, { exchange: 'y', headers: { 'x-delay': 30_000 } }, 'b');
  await send(ch, { exchange: 'x' }, 'c');
  expect(await drain(ch, 'q')).toBe('c');
  for (const [text, exchange] of ['by', 'ax']) {
    await api.clock.advance(31_000);
    await api.release();
    expect(await ch.get('q', { noAck: true })).toMatchObject({
      content: Buffer.from(text),
      fields: { exchange, messageCount: 0 },
      properties: { headers: expect.not.objectContaining({ 'x-delay': expect.anything() }) },
    });
  }
});
