import { expect } from 'vitest';
import { store, storedOf } from '../support/consumers/consumer-steps.ts';
import { codeOf, consume, send, test } from './broker.ts';

const declare = (ch, args, options) =>
  ch.assertQueue('s', { ...options, arguments: { 'x-queue-type': 'stream', ...args } });
const offsets = (messages) =>
  messages.map(({ properties }) => properties.headers['x-stream-offset']);

test('AM14: every form of x-stream-offset', async ({ api, ch }) => {
  await declare(ch);
  await send(ch, 's', 'abc');
  await api.clock.advance(40_000);
  const seconds = Math.floor(api.clock.nowMs() / 1_000);
  await api.call('POST /v1/streams/s/messages', {
    body: { messages: [{ text: 'd' }, { text: 'e' }] },
  });
  await ch.prefetch(10);
  const cases = [
    [undefined, 0],
    ['first', 0],
    [0, 0],
    [2, 2],
    [-1, 4],
    [-100, 0],
    ['last', 3],
    ['next', 5],
    [99, 5],
    ['30s', 3],
    ['1h', 0],
    [{ '!': 'timestamp', value: seconds }, 3],
  ];
  const readers = await Promise.all(
    cases.map(([start]) => consume(ch, 's', { arguments: { 'x-stream-offset': start } })),
  );
  await send(ch, 's', 'f');
  const firsts = await Promise.all(readers.map((reader) => reader.take(1)));
  expect(offsets(firsts.flat())).toEqual(cases.map(([, first]) => first));
});

test('AM14: prefetch is credit, and requeued messages come first', async ({ ch }) => {
  await declare(ch);
  await send(ch, 's', 'abcd');
  await ch.prefetch(2);
  const reader = await consume(ch, 's');
  const [a, b] = await reader.take(2);
  expect((await ch.checkQueue('s')).messageCount).toBe(4);
  expect(reader.messages).toEqual([]);
  ch.nack(a);
  ch.ack(b);
  expect(
    (await reader.take(2)).map(({ content, fields }) => `${content} ${fields.redelivered}`),
  ).toEqual(['a true', 'c false']);
});

test('AM14: tracking stores the lowest unacknowledged offset', async ({ api, broker, ch }) => {
  await declare(ch);
  await send(ch, 's', 'abcdefgh');
  const visit = async (args) => {
    const own = await broker.open();
    await own.prefetch(3);
    const messages = await (await consume(own, 's', { consumerTag: 'me', arguments: args })).take(
      3,
    );
    own.ack(messages[0]);
    own.ack(messages[2]);
    await own.close();
    return offsets(messages)[0];
  };
  expect([
    await visit(),
    await visit(),
    await visit({ 'x-stream-offset': 5 }),
    await visit({ 'x-stream-offset': 5, 'x-stream-automatic-offset-tracking': true }),
  ]).toEqual([0, 1, 5, 2]);
  expect((await api.call('GET /v1/streams/s/consumers/me')).json().next).toBe(3);
});

test('C10: a tracking consumer keeps its start, although it got no message', async ({
  api,
  ch,
}) => {
  await declare(ch);
  await send(ch, 's', 'ab');
  await ch.prefetch(10);
  const options = {
    consumerTag: 'me',
    arguments: { 'x-stream-offset': 'next', 'x-stream-automatic-offset-tracking': true },
  };
  await consume(ch, 's', options);
  await ch.cancel('me');
  await send(ch, 's', 'cdef');

  expect(await storedOf(api, 'me')).toBe(2);
  expect(offsets(await (await consume(ch, 's', options)).take(4))).toEqual([2, 3, 4, 5]);
});

test('C10: a tracking consumer does not store a start past the end', async ({ api, ch }) => {
  await declare(ch);
  await ch.prefetch(10);
  await consume(ch, 's', {
    consumerTag: 'me',
    arguments: { 'x-stream-offset': 99, 'x-stream-automatic-offset-tracking': true },
  });

  expect(await storedOf(api, 'me')).toBe('no_stored_offset');
});

for (const trigger of ['an ack', 'a heartbeat'])
  test(`C9: a consumer continues from a rewind after ${trigger}`, async ({ api, ch }) => {
    await declare(ch);
    await send(ch, 's', 'abcd');
    await store(api, 'me', 2);
    await ch.prefetch(2);
    const reader = await consume(ch, 's', { consumerTag: 'me' });
    const [, last] = await reader.take(2);
    await store(api, 'me', 0);
    if (trigger === 'a heartbeat') await api.clock.advance(20_000);
    ch.ack(last, true);

    const replayed = await reader.take(2);
    expect(offsets(replayed)).toEqual([0, 1]);
    expect(await storedOf(api, 'me')).toBe(0);
    ch.ack(replayed[0]);
    expect(offsets(await reader.take(1))).toEqual([2]);
    await ch.close();
    expect(await storedOf(api, 'me')).toBe(1);
  });

test('C9: a consumer continues from a rewind that followed a deletion', async ({ api, ch }) => {
  await declare(ch);
  await send(ch, 's', 'abcd');
  await ch.prefetch(2);
  const reader = await consume(ch, 's', { consumerTag: 'me' });
  ch.ack((await reader.take(2))[1], true);
  const [, last] = await reader.take(2);
  await expect.poll(() => storedOf(api, 'me')).toBe(2);
  await api.call('DELETE /v1/streams/s/consumers/me');
  await store(api, 'me', 0);
  ch.ack(last, true);

  expect(offsets(await reader.take(2))).toEqual([0, 1]);
});

test('AM14 F11: value, header and geo filters', async ({ ch }) => {
  await declare(ch);
  await send(ch, { key: 's', headers: { 'x-stream-filter-value': 'eu,vip', n: 1 } }, 'a');
  await send(
    ch,
    {
      key: 's',
      headers: { 'x-stream-filter-value': 'us', n: 2, 'x-geo-lat': 59.3, 'x-geo-lon': 18.1 },
    },
    'b',
  );
  await send(ch, { key: 's', headers: { n: 2, m: 'x' } }, 'c');
  await ch.prefetch(10);
  for (const [expected, filter, more] of [
    ['a', 'vip'],
    ['b', 'us'],
    ['bc', { n: 2 }],
    ['c', { n: 2, m: 'x' }],
    ['ac', ['eu', { m: 'x' }], { 'x-filter-match-type': 'any' }],
    ['c', { n: [1, 2], m: 'x' }, { 'x-filter-match-type': 'any' }],
    ['ac', 'eu', { 'x-stream-match-unfiltered': true }],
    ['b', { 'geo-within-radius': { lat: 59, lon: 18, radius_km: 50 } }],
    ['b', { 'geo-bbox': { min_lat: 59, max_lat: 60, min_lon: 18, max_lon: 19 } }],
    [
      'b',
      {
        'geo-polygon': {
          points: [
            [58, 17],
            [61, 18],
            [58, 20],
          ],
        },
      },
    ],
  ]) {
    const reader = await consume(ch, 's', { arguments: { 'x-stream-filter': filter, ...more } });
    expect(await reader.text(expected.length)).toBe(expected);
  }
});

test('AM5: streams take retention arguments and reject queue arguments', async ({
  api,
  broker,
  ch,
}) => {
  const invalid = {
    'x-dead-letter-exchange': 'x',
    'x-dead-letter-routing-key': 'k',
    'x-expires': 1,
    'x-delivery-limit': 1,
    'x-overflow': 'drop-head',
    'x-single-active-consumer': true,
    'x-max-priority': 1,
    'x-max-age': '7d',
  };
  for (const [name, value] of Object.entries(invalid))
    expect(await codeOf(broker.open(), (own) => declare(own, { [name]: value })), name).toBe(406);
  for (const flags of [{ durable: false }, { exclusive: true }, { autoDelete: true }])
    expect(await codeOf(broker.open(), (own) => declare(own, {}, flags))).toBe(406);
  await declare(ch, {
    'x-max-age': '7D',
    'x-max-length': 5,
    'x-max-length-bytes': 5e9,
    'x-stream-max-segment-size-bytes': 1000,
    'x-other': 1,
  });
  expect((await api.call('GET /v1/streams/s')).json().settings).toMatchObject({
    max_age: '7D',
    max_length: 5,
    max_length_bytes: 5e9,
    segment_max_bytes: 1000,
  });
});

test('AM14: invalid consumers are rejected, and deletion cancels the others', async ({
  broker,
  ch,
}) => {
  await declare(ch);
  for (const [prefetch, options] of [
    [[0]],
    [[1, true]],
    [[1], { noAck: true }],
    [[1], { arguments: { 'x-stream-offset': 'soon' } }],
    [[1], { arguments: { 'x-stream-offset': '5 minutes' } }],
    [[1], { arguments: { 'x-stream-filter': 1 } }],
  ]) {
    expect(
      await codeOf(broker.open(), (own) =>
        own.prefetch(...prefetch).then(() => consume(own, 's', options)),
      ),
    ).toBe(406);
  }
  expect(await codeOf(broker.open(), (own) => own.get('s'))).toBe(540);
  await ch.prefetch(1);
  const reader = await consume(ch, 's');
  await ch.deleteQueue('s');
  expect(await reader.take(1)).toEqual([null]);
});

test('AM8: a message read and republished over HTTP is unchanged', async ({ api, ch }) => {
  await declare(ch);
  const headers = {
    small: 1,
    bytes: Buffer.of(255),
    nested: { list: [1.5, null, true] },
    at: { '!': 'timestamp', value: 7 },
    price: { '!': 'decimal', value: { places: 2, digits: 1050 } },
  };
  const properties = {
    headers,
    contentType: 'json',
    deliveryMode: 1,
    priority: 3,
    messageId: 'é',
    timestamp: 9,
    userId: 'guest',
  };
  await send(ch, { key: 's', ...properties }, [Buffer.of(0, 200)]);
  const { text } = await api.call('GET /v1/streams/s/messages');
  expect(text).toContain('"price":10.50');
  const {
    offset: _,
    timestamp: _time,
    ...message
  } = JSON.parse(text, (_name, value, { source }) =>
    typeof value === 'number' ? JSON.rawJSON(source) : value,
  ).messages[0];
  await api.call('POST /v1/streams/s/messages', { body: { messages: [message] } });
  await ch.prefetch(2);
  const expected = { content: Buffer.of(0, 200), properties };
  expect(await (await consume(ch, 's')).take(2)).toMatchObject([expected, expected]);
});

test('AM9: HTTP values that do not fit an AMQP field arrive as headers', async ({ api, ch }) => {
  await declare(ch);
  const long = 'x'.repeat(256);
  const publish = (message) =>
    api.call('POST /v1/streams/s/messages', { body: { messages: [{ json: 1, ...message }] } });
  expect((await publish({ properties: { amqp: { delivery_mode: -1 } } })).text).toContain(
    'amqp.delivery_mode must be',
  );
  await publish({
    key: 'k',
    routing_key: long,
    headers: { n: 2 ** 40 },
    properties: { priority: 256, type: long },
  });
  await ch.prefetch(1);
  const [{ properties }] = await (await consume(ch, 's')).take(1);
  expect(properties).toEqual({
    contentType: 'application/json',
    deliveryMode: 2,
    headers: {
      n: 2 ** 40,
      'x-stream-offset': 0,
      'x-varve-key': 'k',
      'x-varve-routing_key': long,
      'x-varve-priority': 256,
      'x-varve-type': long,
    },
  });
});
