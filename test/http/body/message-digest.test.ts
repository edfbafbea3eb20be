import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { digestOf } from '../../../lib/protocols/http/body/message-digest.ts';

test('M16: a digest is the start of a SHA-256, as the stored ones are', () => {
  const [key, body] = [Buffer.from('ada'), Buffer.from('placed')];

  // printf '3,0,6:adaplaced' | sha256sum
  expect(digestOf([{ key, body }])).toBe(0xa150c318);
});

test('M16: frames that end in their own CRC have different digests', () => {
  const digests = Array.from({ length: 100 }, (_, reading) => {
    const body = Buffer.alloc(20, reading);
    body.writeUInt32LE(crc32(body.subarray(0, 16)), 16);
    return digestOf([{ body }]);
  });

  expect(new Set(digests).size).toBe(100);
});
