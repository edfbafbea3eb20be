/** Invalid requests are rejected with the field name, so that a typo never falls back to a default. */
import { describe, expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import {
  createStream,
  nextOffset,
  numbered,
  publish,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';
import { SUPER } from '../../support/super-streams/super-stream-requests.ts';

/** Returns the request lines for the group `g`. */
function groupLines(parent: string): readonly string[] {
  return [
    `GET ${parent}/groups`,
    `PUT ${parent}/groups/g`,
    `GET ${parent}/groups/g`,
    `PATCH ${parent}/groups/g`,
    `DELETE ${parent}/groups/g`,
    `POST ${parent}/groups/g/receive`,
    `POST ${parent}/groups/g/ack`,
    `POST ${parent}/groups/g/nack`,
    `POST ${parent}/groups/g/release`,
    `POST ${parent}/groups/g/extend`,
    `POST ${parent}/groups/g/seek`,
    `POST ${parent}/groups/g/redrive`,
    `GET ${parent}/groups/g/deliveries`,
    `GET ${parent}/groups/g/members`,
    `DELETE ${parent}/groups/g/members/m`,
  ];
}

const json = { 'content-type': 'application/json' };

describe('a body', () => {
  const rows = [
    ['broken JSON', '{"messages":[', 'the body'],
    ['an array', '[{"text":"a"}]', 'the body'],
    ['a string', '"a"', 'the body'],
    ['null', 'null', 'the body'],
    ['nothing', '', 'the body'],
    ['invalid UTF-8', Uint8Array.of(0x22, 0xff, 0x22), 'the body'],
    ['no messages', '{"messages":null}', 'messages'],
    ['non-array messages', '{"messages":{"text":"a"}}', 'messages'],
    ['a non-object message', '{"messages":["a"]}', 'messages[0]'],
    ['an unknown field', '{"messages":[{"text":"a"}],"mesages":[]}', 'mesages'],
    ['an unknown field of a message', '{"messages":[{"text":"a","ofset":1}]}', 'messages[0].ofset'],
    [
      '__proto__ in a message',
      '{"messages":[{"text":"a","__proto__":1}]}',
      'messages[0].__proto__',
    ],
    ['__proto__ in the envelope', '{"messages":[{"text":"a"}],"__proto__":1}', '__proto__'],
    ['a non-string key', '{"messages":[{"text":"a","key":1}]}', 'messages[0].key'],
    ['non-object headers', '{"messages":[{"text":"a","headers":[]}]}', 'messages[0].headers'],
    [
      'non-object properties',
      '{"messages":[{"text":"a","properties":"a"}]}',
      'messages[0].properties',
    ],
    [
      'an unknown property',
      '{"messages":[{"text":"a","properties":{"id":"1"}}]}',
      'messages[0].properties.id',
    ],
    [
      'a property of the wrong type',
      '{"messages":[{"text":"a","properties":{"type":1}}]}',
      'messages[0].properties.type',
    ],
    [
      'a non-numeric expiration',
      '{"messages":[{"text":"a","properties":{"expiration":"1s"}}]}',
      'messages[0].properties.expiration',
    ],
    [
      'a non-string filter value',
      '{"messages":[{"text":"a","headers":{"x-stream-filter-value":1}}]}',
      'messages[0].headers.x-stream-filter-value',
    ],
    [
      'CC that is no array',
      '{"messages":[{"text":"a","headers":{"CC":"a"}}]}',
      'messages[0].headers.CC',
    ],
    [
      'BCC of numbers',
      '{"messages":[{"text":"a","headers":{"BCC":[1]}}]}',
      'messages[0].headers.BCC',
    ],
    [
      'an invalid content type',
      '{"messages":[{"text":"a","content_type":"text"}]}',
      'messages[0].content_type',
    ],
    [
      'a content type with a line break',
      '{"messages":[{"text":"a","content_type":"a/b\\r\\nx: y"}]}',
      'messages[0].content_type',
    ],
  ] as const;

  test.for(rows)(
    'P10: of a publish is rejected with its field named: %s',
    async ([, body, field], { api }) => {
      await createStream(api);
      const response = await api.call(`POST ${STREAM}/messages`, { body, headers: json });

      expect(told(response)).toMatchObject({ status: 400, code: 'invalid_request' });
      expect(response.json()['field']).toBe(field);
      expect(await nextOffset(api)).toBe(0);
    },
  );

  test.for([
    ['malformed JSON', '{', 400, 'the body'],
    ['an array', '[]', 400, 'the body'],
    ['an unknown field', '{"segment_max_byte":1}', 400, 'segment_max_byte'],
    ['a __proto__ field', '{"__proto__":1}', 400, '__proto__'],
    ['too many bytes', `{"x":"${'x'.repeat(4_194_304)}"}`, 413, undefined],
  ] as const)(
    'of a declaration is rejected with its field named: %s',
    async ([, body, status, field], { api }) => {
      const response = await api.call(`PUT ${STREAM}`, { body, headers: json });

      expect(response.status).toBe(status);
      expect(response.json()['field']).toBe(field);
      expect((await api.call(`GET ${STREAM}`)).status).toBe(404);
    },
  );

  test.for(['text/csv', 'application/x-ndjson', 'application/jsonp', 'image/png'])(
    'of a declaration is 415 as %s',
    async (type, { api }) => {
      const headers = { 'content-type': type };

      expect(told(await api.call(`PUT ${STREAM}`, { body: '{}', headers }))).toMatchObject({
        status: 415,
        code: 'unsupported_media_type',
        field: 'Content-Type',
      });
    },
  );

  test.for([
    '',
    'application/json',
    'APPLICATION/JSON; charset=utf-8',
    'application/x-www-form-urlencoded',
  ])('of a declaration is parsed as JSON with the type "%s"', async (type, { api }) => {
    const headers = type === '' ? {} : { 'content-type': type };
    const body = '{"segment_max_bytes":7}';

    expect((await api.call(`PUT ${STREAM}`, { body, headers })).json()).toMatchObject({
      settings: { segment_max_bytes: 7 },
    });
  });

  test('P5: with a fencing token needs 1 to 255 valid Unicode characters', async ({ api }) => {
    await createStream(api);
    const put = (token: string) =>
      api.call(`PUT ${STREAM}/fencing-token`, { body: { fencing_token: token } });

    expect((await put('🜁'.repeat(255))).status).toBe(201);
    for (const token of ['', '🜁'.repeat(256), 'a\ud800']) {
      expect(told(await put(token))).toMatchObject({ status: 400, field: 'fencing_token' });
    }
  });

  test('of a purge must have no fields', async ({ api }) => {
    await createStream(api);
    await publish(api, numbered(1));

    expect(told(await api.call(`POST ${STREAM}/purge`, { body: { before: 1 } }))).toMatchObject({
      status: 400,
      field: 'before',
    });
    expect((await api.call(`POST ${STREAM}/purge`, { body: {} })).status).toBe(200);
  });

  test('P10: with an unknown field is rejected with a hint about raw=true', async ({ api }) => {
    await createStream(api);
    const response = await api.call(`POST ${STREAM}/messages`, {
      body: { messages: [], magnitude: 5.1 },
    });

    expect(told(response)).toMatchObject({
      status: 400,
      field: 'magnitude',
      detail: expect.stringContaining('?raw=true'),
    });
  });
});

describe('a parameter', () => {
  const rows = [
    'GET /v1/streams',
    `GET ${STREAM}`,
    `PUT ${STREAM}`,
    `PATCH ${STREAM}`,
    `DELETE ${STREAM}`,
    `POST ${STREAM}/messages`,
    `GET ${STREAM}/messages`,
    `POST ${STREAM}/read`,
    `GET ${STREAM}/offsets`,
    `POST ${STREAM}/trim`,
    `POST ${STREAM}/purge`,
    `GET ${STREAM}/fencing-token`,
    `PUT ${STREAM}/fencing-token`,
    `DELETE ${STREAM}/fencing-token`,
    `GET ${STREAM}/publishers`,
    `GET ${STREAM}/publishers/p`,
    ...groupLines(STREAM),
    ...groupLines(SUPER),
    'GET /v1/openapi.json',
    'GET /v1/docs',
  ];

  test.for(
    rows.flatMap((line) =>
      ['limits', '__proto__', 'constructor'].map((name) => [line, name] as const),
    ),
  )('that is unknown is rejected by name: %s ?%s', async ([line, name], { api }) => {
    await createStream(api);
    await publish(api, numbered(1), { publisher: 'p', publishing_id: 1 });
    await api.call(`PUT ${SUPER}`, { body: { partitions: 1 } });
    for (const parent of [STREAM, SUPER]) await api.call(`PUT ${parent}/groups/g`);
    const body = line.startsWith('GET') ? {} : { body: '{}' };

    expect(told(await api.call(`${line}?${name}=1`, body))).toMatchObject({
      status: 400,
      code: 'invalid_request',
      field: name,
    });
    expect((await api.call(`GET ${STREAM}`)).json()).toMatchObject({ first: 0, next: 1 });
  });

  test.for([
    ['GET /v1/streams?limit=1&limit=1', 'limit'],
    [`GET ${STREAM}/messages?from=1&from=2`, 'from'],
    [`GET ${STREAM}/messages?from=1&%66rom=2`, 'from'],
    [`GET ${STREAM}/messages?body=%FF`, 'body'],
    [`GET ${STREAM}/messages?body=text`, 'body'],
    [`GET ${STREAM}/messages?follow=yes`, 'follow'],
    [`GET ${STREAM}/messages?on_gap=stop`, 'on_gap'],
    [`GET ${STREAM}/messages?as=xml`, 'as'],
    [`DELETE ${STREAM}?if_exists=1`, 'if_exists'],
    [`DELETE ${STREAM}?if_exists=yes`, 'if_exists'],
    [`DELETE ${STREAM}?if_exists`, 'if_exists'],
  ] as const)('that is invalid is rejected by name: %s', async ([line, field], { api }) => {
    await createStream(api);

    expect(told(await api.call(line))).toMatchObject({
      status: 400,
      code: 'invalid_request',
      field,
    });
    expect((await api.call(`GET ${STREAM}`)).status).toBe(200);
  });

  test('raw accepts only true and false', async ({ api }) => {
    await createStream(api);
    const response = await api.call(`POST ${STREAM}/messages?raw=yes`, { body: 'a' });

    expect(told(response)).toMatchObject({ status: 400, field: 'raw' });
    expect(await nextOffset(api)).toBe(0);
  });
});
