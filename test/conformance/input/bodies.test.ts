import { deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import { JSON_TYPE, NDJSON, S, steps, warned } from '../../support/input-steps.ts';

const typed = (type) => ({ 'content-type': type });
const utf16 = (text) => Buffer.from(text, 'utf16le');
const CE = { 'ce-specversion': '1.0', 'ce-id': '1', 'ce-type': 't', 'ce-source': '/s' };
const TWO = '{"a":"é"}\n{"a":2}\n';

test.for([
  ...['jsonl', 'x-jsonl', 'jsonlines', 'x-jsonlines', 'ndjson', 'json'].map((type) => [
    type,
    TWO,
    typed(`application/${type}`),
  ]),
  ['an array', '[{"a":"é"}, {"a":2}]', JSON_TYPE],
  ['indented objects', '{\n"a":"é"\n}\n{\n"a":2\n}', JSON_TYPE],
  ['objects on one line', '{"a":"é"}{"a":2}', NDJSON],
  ['blank lines', '\n{"a":"é"}\r\n \t\r\n{"a":2}\n\n', NDJSON],
  ['a byte order mark', `\ufeff${TWO}`, NDJSON],
  ['UTF-16LE', utf16(`\ufeff${TWO}`), NDJSON],
  ['UTF-16BE', utf16(`\ufeff${TWO}`).swap16(), NDJSON],
  ['mislabelled UTF-8', TWO, typed('application/json; charset=ISO-8859-1')],
  ['deflate', deflateSync(TWO), { ...NDJSON, 'content-encoding': 'deflate' }],
  ['raw deflate', deflateRawSync(TWO), { ...NDJSON, 'content-encoding': 'deflate' }],
])('IN4 IN10 IN12: two messages as %s', async ([, body, headers], { api }) => {
  const { publish, read } = steps(api);
  await publish(body, headers);

  expect((await read()).map(({ json }) => json)).toEqual([{ a: 'é' }, { a: 2 }]);
});

test('IN61: the charset of a JSON body is not used', async ({ api }) => {
  const latin1 = Buffer.from(TWO, 'latin1');

  expect(
    await steps(api).publish(latin1, typed('application/json; charset=ISO-8859-1')),
  ).toMatchObject({
    code: 'invalid_request',
    detail: expect.stringMatching(/not valid UTF-8.*raw=true/),
  });
});

test('IN12 P6: size limits apply after conversion', async ({ api }) => {
  const { call, publish, read } = steps(api);
  const euros = (count) => utf16(`\ufeff{"a":"${'€'.repeat(count)}"}`);
  const type = JSON_TYPE;
  await publish(euros(1), type);

  expect((await publish(euros(400_000), type)).code).toBe('message_too_large');
  expect((await publish(euros(1_500_000), type)).code).toBe('request_too_large');
  expect((await call(`PATCH ${S}`, euros(30_000), type)).code).toBe('request_too_large');
  expect(await read()).toMatchObject([{ json: { a: '€' } }]);
});

test('IN4: an untyped envelope is refused, unless it is raw', async ({ api }) => {
  const { publish, read } = steps(api);
  const body = '{"messages":[{"text":"a"},{"text":"b"}]}';

  for (const headers of [{}, { 'content-type': 'text/plain;charset=UTF-8' }])
    expect(await publish(body, headers)).toMatchObject({
      code: 'invalid_request',
      field: 'Content-Type',
    });
  expect(warned(await publish(body, {}, 'raw=True'))).toEqual([]);
  expect(await read()).toMatchObject([{ text: body }]);
});

test.for(['{"action": "opened", "n": 1.10}', '{"message":"hi","publisher":7}', '{}'])(
  'IN10: %s is one message, verbatim',
  async (body, { api }) => {
    const { publish } = steps(api);
    expect((await publish(body, JSON_TYPE)).stored).toBe(1);
    expect((await api.call(`GET ${S}/messages?as=text`)).text).toBe(`${body}\n`);
  },
);

test.for([
  ...['message', 'Messages', 'mesages', 'messsages', 'messgaes', 'massages'].map(
    (name) => `{"${name}":[]}`,
  ),
  '{"expected_offset":0}',
  '{"fencing_token":"t"}',
  '[{"text":"a"}]',
  '{"messages":[]}{"messages":[]}',
])('IN10: %s is a mistaken envelope', async (body, { api }) => {
  const { publish } = steps(api);
  expect(await publish(body, JSON_TYPE)).toMatchObject({
    status: 400,
    detail: expect.stringMatching(/"messages".*raw=true/),
  });
});

test.for([
  '{"text":"hi","json":null,"base64":null,"key":null,"headers":null,"delay_ms":null,"publishing_id":null}',
  '{"text":"hi","delay_ms":0.0,"properties":{"type":null,"priority":1e1}}',
  '{"base64":"aG\\r\\nk=\\n"}',
  '{"base64":"aGk"}',
])('IN13: %s is a message', async (message, { api }) => {
  const { publish, read } = steps(api);
  await publish(`{"messages":[${message}],"publisher":null,"expected_offset":0.0}`, JSON_TYPE);

  expect(await read('body=base64')).toMatchObject([{ base64: 'aGk=' }]);
});

test('IN16: binary events are accepted as the SDKs send them', async ({ api }) => {
  const { publish, read } = steps(api);
  await publish('hello', { ...CE, ...JSON_TYPE, 'ce-source': 'billing%20service' });

  expect(await read()).toMatchObject([
    { text: 'hello', headers: { 'ce-source': 'billing%20service' } },
  ]);
  expect((await publish('{}', { ...CE, 'ce-subject': '10%beta' })).detail).toContain('%25');
  expect(warned(await publish('{"a":1}', CE))).toEqual(['json_stored_as_text Content-Type']);
});

test.for(['application/cloudevents-batch+json', 'application/json'])(
  'IN16: an empty %s batch stores nothing on any route',
  async (type, { api }) => {
    const { call, publish, exchange } = steps(api);
    expect(await publish('[]', typed(type))).toMatchObject({ status: 200, stored: 0, tail: 0 });
    expect((await publish('[]', typed(type), 'expected_offset=1')).status).toBe(412);
    const route = await exchange({ type: 'fanout' });
    expect(await route('[]', typed(type))).toMatchObject({ status: 200, destinations: [] });
    await call('PUT /v1/super-streams/p', { partitions: 1 });
    expect(await call('POST /v1/super-streams/p/messages', '[]', typed(type))).toMatchObject({
      status: 200,
      stored: 0,
    });
  },
);

test.for([
  ['"NaN" at line 3, column 6', '1\n\n{"é":NaN}', NDJSON],
  ['end of input at line 1, column 6', '{"a":\n1}', NDJSON],
  ['"}" at line 2, column 7', '{\n"a":1,}', JSON_TYPE],
  ['Content-Encoding: gzip', gzipSync('{}'), NDJSON],
])('IN19: the error names %s', async ([detail, body, headers], { api }) => {
  const { publish } = steps(api);
  expect(await publish(body, headers)).toMatchObject({
    status: 400,
    detail: expect.stringContaining(detail),
  });
});

test.for([
  ['"json":{"a":1.10}', '{\n "a": 1.10\n}\n', 'application/json'],
  ['"text":"hello\\n"', 'hello\n', 'text/plain'],
  ['"text":"a\\u2028\\u0085"', 'a\u2028\u0085', 'text/plain'],
  ['"json":"\\u2029"', '"\u2029"', 'application/json'],
  ['"text":"hi"', utf16('hi'), 'text/plain; charset=utf-16le'],
  ['"base64":"aGk="', 'hi', 'image/png'],
])('IN8: body=parsed returns %s', async ([expected, body, type], { api }) => {
  const { call, publish } = steps(api);
  await publish(body, typed(type), 'raw=true');
  await call(`PUT ${S}/groups/g`);

  for (const as of ['json', 'ndjson', 'sse'])
    expect((await api.call(`GET ${S}/messages?body=parsed&limit=1&as=${as}`)).text).toContain(
      expected,
    );
  expect((await api.call(`POST ${S}/groups/g/receive?body=parsed`)).text).toContain(expected);
});
