import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeEventBatch } from '../../lib/client/read/event-batch.ts';
import { ClientError } from '../../lib/client/shared/client-error.ts';

const decode = (text: string) => decodeEventBatch(new TextEncoder().encode(text));
const batch = (message: string) => `{"messages":[${message}],"next":8,"tail":9}`;
const position = '"offset":7,"timestamp":1';

describe('a message in an SSE event', () => {
  test.each([
    ['json', `{${position},"json":{"a" : 1.0,"a":1}}`, '{"a" : 1.0,"a":1}', 'application/json'],
    ['text', `{${position},"text":"\\u0000ü"}`, '\u0000ü', 'text/plain; charset=utf-8'],
    ['base64', `{${position},"base64":"YQ0K"}`, 'a\r\n', 'application/octet-stream'],
    ['a type', `{${position},"base64":"","content_type":"a/b"}`, '', 'a/b'],
  ])('P10: takes its body from %s', (...[, message, text, contentType]) => {
    const { messages, next } = decode(batch(message));

    expect(next).toBe(8);
    expect(messages.map((one) => [one.offset, one.timestamp, one.text(), one.contentType])).toEqual(
      [[7, 1, text, contentType]],
    );
  });

  test('P10: decodes arbitrary bytes from base64', async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), (bytes) => {
        const base64 = Buffer.from(bytes).toString('base64');
        const { messages } = decode(batch(`{${position},"base64":"${base64}"}`));

        expect(messages[0]?.body).toEqual(bytes);
      }),
    );
  });
});

test.each([
  ['invalid JSON', '<html>'],
  ['no messages', '{"next":8}'],
  ['no next', '{"messages":[]}'],
  ['a message without a body', batch(`{${position}}`)],
  ['a message without an offset', batch('{"timestamp":1,"json":1}')],
  ['an offset beyond 2^53', batch('{"offset":9007199254740993,"timestamp":1,"json":1}')],
  ['invalid base64', batch(`{${position},"base64":"?"}`)],
  ['a malformed string', batch(`{${position},"text":7x}`)],
])('O17: an event with %s is rejected', (_what, text) => {
  expect(() => decode(text)).toThrow(ClientError);
});
