import { describe, expect, test } from 'vitest';
import { encodeMessage } from '../../lib/client/publish/outgoing-message.ts';
import { Message } from '../../lib/client/shared/message.ts';
import { decodeRecord } from '../../lib/wire/record.ts';
import { VarintReader } from '../../lib/wire/varint.ts';

const utf8 = (text: string) => new TextEncoder().encode(text);
const position = { offset: 1, timestamp: 2 };
const messageOf = (parts: object) =>
  new Message(position, { body: utf8(''), contentType: 'text/plain', ...parts });

describe('a message', () => {
  test('P10: exposes its body as text and as JSON', () => {
    const message = messageOf({ body: utf8('{"a":[1]}') });

    expect(message.text()).toBe('{"a":[1]}');
    expect(message.json()).toEqual({ a: [1] });
  });

  test('P10: throws on text for invalid UTF-8', () => {
    expect(() => messageOf({ body: Uint8Array.of(0xff) }).text()).toThrow(TypeError);
  });

  test.for([
    ['text/plain; charset=ISO-8859-1', Buffer.from('José', 'latin1')],
    ['text/plain;charset="utf-16le"', Buffer.from('José', 'utf16le')],
    ['text/plain; charset=utf-8', Buffer.from('\u{feff}José', 'utf16le')],
    ['text/plain', Buffer.from('\u{feff}José', 'utf16le').swap16()],
    ['text/plain; charset=ISO-8859-1', utf8('\u{feff}José')],
    ['application/json; charset=ISO-8859-1', utf8('José')],
    ['application/ld+json;charset=ISO-8859-1', utf8('José')],
  ] as const)('LR63 IN61: decodes text of type %s', ([contentType, body]) => {
    expect(messageOf({ body, contentType }).text()).toBe('José');
  });

  test('LR63: keeps the stored bytes in JSON.stringify, whatever the charset', () => {
    const contentType = 'text/plain; charset=ISO-8859-1';
    const latin1 = messageOf({ body: Uint8Array.of(0xe9), contentType });

    expect(latin1.toJSON()).toMatchObject({ base64: '6Q==' });
    expect(messageOf({ body: utf8('\u{feff}x') }).toJSON()).toMatchObject({ text: '\u{feff}x' });
  });

  test('P10: decodes an escaped header name correctly after a look-alike was parsed', () => {
    // After parsing an object of this shape, V8's JSON.parse mistakes the second name for the cached one.
    JSON.parse('{"d":1,"\\\\u0078-":[]}');
    const { headers, headersText } = messageOf({
      headers: utf8('{"d":1,"\\u0078-death":[]}'),
    });

    expect(Object.keys(headers)).toEqual(['d', 'x-death']);
    expect(headersText).toBe('{"d":1,"\\u0078-death":[]}');
  });

  test('P10: may have headers of any name', () => {
    const { headers } = messageOf({ headers: utf8('{"__proto__":{"a":1},"toString":2}') });

    expect(Object.entries(headers)).toEqual([
      ['__proto__', { a: 1 }],
      ['toString', 2],
    ]);
    expect(Object.getPrototypeOf(headers)).toBe(Object.prototype);
  });

  test('P10: has empty headers and properties when it has none', () => {
    const { headers, headersText, properties, key, routingKey } = messageOf({});

    expect([headers, headersText, properties, key, routingKey]).toEqual([
      {},
      '{}',
      {},
      undefined,
      undefined,
    ]);
  });
});

test.each([
  ['JSON', { json: { a: 1 } }, ['{"a":1}', 'application/json']],
  ['text', { text: 'ü' }, ['ü', 'text/plain; charset=utf-8']],
  ['bytes', { body: utf8('x') }, ['x', 'application/octet-stream']],
  ['a custom content type', { text: '[1.0]', contentType: 'a/json' }, ['[1.0]', 'a/json']],
])('P10: round-trips when published as %s', (_what, outgoing, expected) => {
  const extras = { key: 'k', routingKey: 'r', headers: { h: 1 }, properties: { type: 't' } };
  const encoded = encodeMessage({ ...outgoing, ...extras });
  const message = new Message(position, decodeRecord(new VarintReader(encoded)));

  expect([message.text(), message.contentType]).toEqual(expected);
  expect(message).toMatchObject(extras);
});

test('a message needs exactly one body', () => {
  const both = { text: 'a', json: 1 };

  expect(() => encodeMessage(both)).toThrow('exactly one');
  expect(() => encodeMessage(Object())).toThrow('exactly one');
});
