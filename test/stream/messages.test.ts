import * as fc from 'fast-check';
import { expect } from 'vitest';
import { consume, send, startBroker } from '../amqp/broker.ts';
import { bearer, requireTokens } from '../support/tokens.ts';
import { test } from './client.ts';
import {
  annotations,
  application,
  binary,
  data,
  header,
  hex,
  list,
  message,
  NULL,
  properties,
  section,
  string,
  symbol,
} from './sections.ts';

const read = async (api) => (await api.call('GET /v1/streams/s/messages')).json().messages;
const post = async (api, lines) => {
  const answer = await api.call('POST /v1/streams/s/messages', {
    headers: { 'content-type': 'application/vnd.varve.messages+ndjson' },
    body: lines.map((line) => (typeof line === 'string' ? line : JSON.stringify(line))).join('\n'),
  });
  expect(answer.status, answer.text).toBeLessThan(300);
};

const ORDER = message(
  header(hex('41'), hex('50 07'), hex('52 64')),
  annotations({ 'x-varve-key': string('k1'), 'x-basic-type': string('placed'), other: NULL }),
  properties(
    hex('98 000102030405060708090a0b0c0d0e0f'),
    binary('ann'),
    NULL,
    NULL,
    string('replies'),
    hex('53 2a'),
    symbol('application/json'),
    symbol('identity'),
    NULL,
    hex('83 00000000000f4628'),
    string('shop'),
  ),
  application({
    region: string('é'),
    count: hex('54 ff'),
    big: hex('81 7fffffffffffffff'),
    ratio: hex('82 4000000000000000'),
    raw: binary(hex('ff00')),
    flag: hex('56 01'),
    at: hex('83 00000000000007d0'),
    nested: list(NULL),
    nan: hex('72 7fc00000'),
    CC: string('x'),
    'x-death': string('x'),
    'x-stream-filter-value': hex('41'),
  }),
  data('{"id":1}'),
  section(0x78, hex('c1 01 00')),
);

test('RS5: any bytes return unchanged', async ({ client }) => {
  const bytes = fc.uint8Array({ maxLength: 300, size: 'max' }).map((one) => Buffer.from(one));
  const value = fc.oneof(bytes.map(binary), bytes.map(string), bytes, fc.constant(NULL));
  const anySection = fc.oneof(
    fc.tuple(fc.integer({ min: 0x70, max: 0x79 }), value).map((pair) => section(...pair)),
    fc.array(value).map((items) => properties(...items)),
    fc.dictionary(fc.string(), value).map(application),
  );
  const generated = fc.oneof(
    bytes,
    fc.array(anySection, { maxLength: 4 }).map((all) => message(...all)),
    fc.nat(ORDER.length).map((end) => ORDER.subarray(0, end)),
  );
  const wideData = hex('005375 b0 00000001 61');
  const sent = [
    ORDER,
    Buffer.alloc(0),
    wideData,
    ...(await fc.sample(generated, { seed: 1, numRuns: 600 })),
  ];
  expect(new Set(await client.publish(sent))).toEqual(new Set([1]));
  await client.subscribe(0, 's');
  const asHex = (all) => all.map((one) => one.toString('hex'));
  expect(asHex(await client.take(sent.length))).toEqual(asHex(sent));
});

test('RS5 RS6: a message reads as JSON, headers and key over HTTP and AMQP 0-9-1', async ({
  api,
  client,
}) => {
  await client.publish([ORDER]);
  const [stored] = await read(api);
  expect(stored).toMatchObject({ json: { id: 1 }, key: 'k1' });
  const headers = { region: 'é', count: -1, ratio: 2, flag: true, 'x-varve-key': 'k1' };
  expect(stored.headers).toEqual({ ...headers, big: 2 ** 63, raw: '/wA=', at: 2 });
  expect((await api.call('GET /v1/streams/s/messages')).text).toContain('9223372036854775807');
  const id = 'urn:uuid:00010203-0405-0607-0809-0a0b0c0d0e0f';
  expect(stored.properties).toEqual({
    message_id: id,
    user_id: 'ann',
    reply_to: 'replies',
    correlation_id: '42',
    content_encoding: 'identity',
    app_id: 'shop',
    timestamp: 1_001,
    priority: 7,
    expiration: '100',
    type: 'placed',
    amqp: {
      delivery_mode: 2,
      types: { '/count': 'I', '/big': 'l', '/ratio': 'd', '/raw': 'x', '/at': 'T' },
      base64: { sections: expect.any(String) },
    },
  });

  const channel = await (await startBroker(api)).open();
  await channel.prefetch(1);
  const [delivered] = await (await consume(channel, 's')).take(1);
  expect(String(delivered.content)).toBe('{"id":1}');
  expect(delivered.properties).toMatchObject({ messageId: id, contentType: 'application/json' });
  expect(delivered.properties.headers).toEqual({
    ...headers,
    big: 2 ** 63,
    raw: hex('ff00'),
    at: { '!': 'timestamp', value: 2 },
    'x-stream-offset': 0,
  });
});

test('RS5: the body is the data or the text, and otherwise the sections or all bytes', async ({
  api,
  client,
}) => {
  const two = message(data('a'), data('b'));
  const invalidJson = message(
    properties(...Array(6).fill(NULL), symbol('application/json')),
    data('{'),
  );
  await client.publish([data('a'), section(0x77, string('é')), two, 'plain', invalidJson]);
  const [lone, text, sections, plain, invalid] = await read(api);
  expect(lone).toMatchObject({ base64: btoa('a') });
  expect(lone).not.toHaveProperty('properties');
  expect(text).toMatchObject({ text: 'é' });
  expect(sections).toMatchObject({
    base64: two.toString('base64'),
    properties: { type: 'amqp-1.0' },
  });
  expect(plain).toMatchObject({ base64: btoa('plain') });
  expect(invalid).not.toHaveProperty('json');
});

test('RS6: metadata that does not fit stays unread, and fails no publish', async ({
  api,
  client,
}) => {
  const long = message(application({ long: string('x'.repeat(70_000)), short: NULL }), data('a'));
  const huge = message(properties(string('x'.repeat(900_000))), data('b'));
  expect(await client.publish([long, huge, data(Buffer.alloc(2 ** 20 + 1))])).toEqual([1, 1, 17]);
  expect((await read(api))[0].headers).toEqual({ short: null });
  await client.subscribe(0, 's');
  expect((await client.take(2)).map((one, at) => one.equals([long, huge][at]))).toEqual([
    true,
    true,
  ]);
  expect(api.warnings).toMatchObject([
    { operation: 'publish', reason: expect.stringContaining('message limit') },
  ]);
});

test('RS5: a republish returns the original bytes, unless it was edited', async ({
  api,
  client,
}) => {
  const original = (id, region, body) =>
    message(properties(string(id)), application({ region: string(region) }), data(body));
  // The footer has no readable field, so it shows which form is delivered.
  const sent = message(original('1', 'eu', 'a'), section(0x78, NULL));
  await client.publish([sent]);
  const [{ base64, headers, properties: kept }] = await read(api);
  const same = { base64, headers, properties: kept };
  await post(api, [
    same,
    { ...same, base64: btoa('longer') },
    { ...same, headers: { region: 'us' } },
    { ...same, properties: { ...kept, message_id: '2' } },
    { ...same, key: 'k' },
    { ...same, content_type: 'a/b' },
  ]);
  await client.subscribe(0, 's', { from: 1 });
  expect(await client.take(6)).toEqual([
    sent,
    original('1', 'eu', 'longer'),
    original('1', 'us', 'a'),
    original('2', 'eu', 'a'),
    message(annotations({ 'x-varve-key': string('k') }), original('1', 'eu', 'a')),
    message(
      properties(string('1'), ...Array(5).fill(NULL), symbol('a/b')),
      application({ region: string('eu') }),
      data('a'),
    ),
  ]);
});

test('RS7: an edit keeps the types of integers, and an added one becomes an int', async ({
  api,
  client,
}) => {
  const longs = { long: hex('81 0000000000000001'), ulong: hex('80 0000000000000002') };
  const sent = [longs, { ...longs, int: hex('71 00000003') }];
  await client.publish(sent.map((fields) => message(application(fields), data('a'))));
  const edited = (await read(api)).map(({ base64, headers, properties: kept }) => ({
    base64,
    headers: { ...headers, added: 4 },
    properties: kept,
  }));
  await post(api, edited);
  await client.subscribe(0, 's', { from: 2 });
  expect(await client.take(2)).toEqual(
    sent.map((fields) => message(application({ ...fields, added: hex('71 00000004') }), data('a'))),
  );
});

test('RS7: a message from HTTP gets AMQP 1.0 sections, with exact integers', async ({
  api,
  client,
}) => {
  const headers = '{"n":1,"big":9007199254740993,"f":1.5,"x-a":null,"list":[1],"ok":true}';
  await post(api, [
    `{"json":[],"headers":${headers},"properties":{"reply_to":"r"}}`,
    { base64: 'YQ==' },
  ]);
  await client.subscribe(0, 's');
  expect(await client.take(2)).toEqual([
    message(
      annotations({ 'x-a': NULL }),
      properties(NULL, NULL, NULL, NULL, string('r'), NULL, symbol('application/json')),
      application({
        n: hex('71 00000001'),
        big: hex('81 0020000000000001'),
        f: hex('82 3ff8000000000000'),
        ok: hex('41'),
      }),
      data('[]'),
    ),
    data('a'),
  ]);
});

test('RS7: a message from AMQP 0-9-1 keeps its route, types and reply queue', async ({
  api,
  client,
}) => {
  const channel = await (await startBroker(api)).open();
  await channel.bindQueue('s', 'amq.direct', 'k');
  const headers = { small: 1, long: { '!': 'long', value: 2 }, raw: hex('ff') };
  const target = { exchange: 'amq.direct', key: 'k', replyTo: 'a b', persistent: true, headers };
  await send(channel, { ...target, timestamp: 2, userId: 'guest' }, 'a');
  await client.subscribe(0, 's');
  expect(await client.take(1)).toEqual([
    message(
      header(hex('41')),
      annotations({ 'x-exchange': string('amq.direct'), 'x-routing-key': string('k') }),
      properties(
        NULL,
        binary('guest'),
        NULL,
        NULL,
        string('/queues/a%20b'),
        ...Array(4).fill(NULL),
        hex('83 00000000000007d0'),
      ),
      application({
        small: hex('71 00000001'),
        long: hex('81 0000000000000002'),
        raw: binary(hex('ff')),
      }),
      data('a'),
    ),
  ]);
});

test('RS5: the bytes around the body are stored as FORMAT describes', async ({ api, client }) => {
  await client.publish([message(application({ a: string('b') }), data('c'))]);
  expect((await read(api))[0].properties).toEqual({
    amqp: { base64: { sections: 'KntxVQAAABcAU3TRAAAACgAAAAKhAWGhAWIAU3WgAQ==' } },
  });
});

test('RS6: a view token reads the messages of its key', async ({ api, client }) => {
  const keyed = (key) => message(application({ 'x-varve-key': string(key) }), data(key));
  await client.publish([keyed('a'), keyed('b')]);
  await requireTokens(api);
  const headers = await bearer('view:*/s/b');
  const { messages } = (await api.call('GET /v1/streams/s/messages?key=b', { headers })).json();
  expect(messages).toMatchObject([{ offset: 1, key: 'b' }]);
});

test('RS7: an AMQP 0-9-1 content type needs no slash, but must be ASCII', async ({
  api,
  client,
}) => {
  const channel = await (await startBroker(api)).open();
  for (const contentType of ['protobuf', 'prötobuf'])
    await send(channel, { key: 's', contentType }, 'a');
  await client.subscribe(0, 's');
  const [plain, other] = await client.take(2);
  expect(plain.includes(properties(...Array(6).fill(NULL), symbol('protobuf')))).toBe(true);
  expect(other.includes('tobuf')).toBe(false);
});
