/** Buffered function responses use text or base64, whichever is shorter in JSON. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  BUFFERED_BODY_BYTES_MAX,
  bufferResponse,
} from '../../../lib/protocols/http/lambda/buffered-response.ts';

const responseOf = (body: string | Uint8Array<ArrayBuffer> | null, init?: ResponseInit) =>
  bufferResponse({
    status: 200,
    headers: {},
    ...init,
    ...(body && { body: typeof body === 'string' ? body : [body] }),
  });

test.each([
  ['text', 'a ä', { body: 'a ä', isBase64Encoded: false }],
  ['invalid UTF-8', new Uint8Array([255]), { body: '/w==', isBase64Encoded: true }],
  ['quotes, two bytes each', '"'.repeat(6), { body: 'IiIiIiIi', isBase64Encoded: true }],
  ['nothing', null, { body: '', isBase64Encoded: false }],
] as const)('%s', (_kind, body, encoded) => {
  expect(responseOf(body)).toMatchObject(encoded);
});

test('the status and headers are preserved', () => {
  const init = { status: 404, headers: { 'content-type': 'application/problem+json' } };

  expect(responseOf('{}', init)).toMatchObject({ statusCode: 404, headers: init.headers });
});

test('LR4: a body round-trips, and is never longer in JSON than its base64', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
      const { body, isBase64Encoded } = responseOf(new Uint8Array(bytes));

      expect(Buffer.from(body, isBase64Encoded ? 'base64' : 'utf8')).toEqual(Buffer.from(bytes));
      expect(Buffer.byteLength(JSON.stringify(body)) - 2).toBeLessThanOrEqual(
        Math.ceil(bytes.length / 3) * 4,
      );
    }),
  );
});

test('LR4: the largest body takes 5.5 MiB with worst-case escaping', () => {
  const { body } = responseOf('\u0001'.repeat(BUFFERED_BODY_BYTES_MAX));

  expect(Buffer.byteLength(JSON.stringify(body)) - 2).toBe(5.5 * 1024 * 1024);
});
