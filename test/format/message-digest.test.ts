/** The digests of idempotency keys are stored, so they never change. */
import { expect, test } from 'vitest';
import { digestOf } from '../../lib/protocols/http/body/message-digest.ts';

const record = (body, key?, routingKey?) => ({
  contentType: 'text/plain',
  body: Buffer.from(body),
  ...(key && { key: Buffer.from(key) }),
  ...(routingKey && { routingKey: Buffer.from(routingKey) }),
});

test('M16: a digest is the start of the SHA-256 of each key, routing key and body, after their lengths', () => {
  // Of "1,2,2:keuhi", and of that text followed by "0,0,0:".
  expect(digestOf([record('hi', 'k', 'eu')])).toBe(390978744);
  expect(digestOf([record('hi', 'k', 'eu'), record('')])).toBe(2640330483);
});
