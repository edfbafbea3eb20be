/** Compressed bodies that are hostile, or that a decoder could silently truncate. */
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import {
  createStream,
  nextOffset,
  readTexts,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';

const MIB = 1024 * 1024;
const ENCODE = { gzip: gzipSync, zstd: zstdCompressSync };
const ENCODINGS = ['gzip', 'zstd'] as const;

const of = (encoding: (typeof ENCODINGS)[number], text: string) =>
  ENCODE[encoding](Buffer.from(text));
const zeros = (size: number) => Buffer.alloc(size);
/** A zstd skippable frame. */
const SKIPPABLE = Uint8Array.of(0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 9);

test.for(
  ENCODINGS.flatMap(
    (encoding) =>
      [
        [encoding, 'parts', [of(encoding, 'ab'), of(encoding, 'cd')], 'abcd'],
        [encoding, 'a part and an empty one', [of(encoding, 'ab'), of(encoding, '')], 'ab'],
        [
          encoding,
          'two thousand parts',
          Array<Uint8Array>(2_000).fill(of(encoding, 'a')),
          'a'.repeat(2_000),
        ],
      ] as const,
  ),
)('P10: a body in %s is stored completely: %s', async ([encoding, , parts, text], { api }) => {
  await createStream(api);
  const headers = { 'content-encoding': encoding, 'content-type': 'text/plain' };
  const response = await api.call(`POST ${STREAM}/messages`, {
    body: Buffer.concat(parts),
    headers,
  });

  expect(response.status).toBe(200);
  expect(await readTexts(api)).toEqual([text]);
});

test('P10: zstd skippable frames do not end the body', async ({ api }) => {
  await createStream(api);
  const body = Buffer.concat([SKIPPABLE, of('zstd', 'ab'), SKIPPABLE, of('zstd', 'cd')]);
  await api.call(`POST ${STREAM}/messages`, { body, headers: { 'content-encoding': 'zstd' } });

  expect(await readTexts(api)).toEqual(['abcd']);
});

test('P10: a doubly compressed body is decompressed only once', async ({ api }) => {
  await createStream(api);
  const inner = gzipSync(zeros(64 * MIB));
  const headers = { 'content-encoding': 'gzip', 'content-type': 'application/gzip' };
  await api.call(`POST ${STREAM}/messages`, { body: gzipSync(inner), headers });

  expect((await api.call(`GET ${STREAM}`)).json()).toMatchObject({ next: 1, bytes: inner.length });
});

const notEncoded = { status: 400, code: 'invalid_request', field: 'Content-Encoding' };
const tooLarge = { status: 413, code: 'request_too_large', limit: 4 * MIB };

test.for([
  ['gzip', 'trailing junk', [of('gzip', 'a'), Buffer.from('junk')], notEncoded],
  ['gzip', 'trailing zeros', [of('gzip', 'a'), zeros(10)], notEncoded],
  ['gzip', 'a zero between parts', [of('gzip', 'a'), zeros(1), of('gzip', 'b')], notEncoded],
  [
    'gzip',
    'a truncated second part',
    [of('gzip', 'a'), of('gzip', 'b').subarray(0, 12)],
    notEncoded,
  ],
  ['zstd', 'trailing junk', [of('zstd', 'a'), Buffer.from('junk')], notEncoded],
  ['zstd', 'trailing zeros', [of('zstd', 'a'), zeros(10)], notEncoded],
  [
    'zstd',
    'a truncated second part',
    [of('zstd', 'a'), of('zstd', 'b').subarray(0, 8)],
    notEncoded,
  ],
  [
    'zstd',
    'a second part that ends within its first bytes',
    [of('zstd', 'a'), of('zstd', 'b').subarray(0, 3)],
    notEncoded,
  ],
  ['gzip', '256 MiB', [gzipSync(zeros(256 * MIB))], tooLarge],
  ['zstd', '256 MiB', [zstdCompressSync(zeros(256 * MIB))], tooLarge],
  ['gzip', '5 MiB in parts', Array<Uint8Array>(5).fill(gzipSync(zeros(MIB))), tooLarge],
  ['zstd', '5 MiB in parts', Array<Uint8Array>(5).fill(zstdCompressSync(zeros(MIB))), tooLarge],
  ['zstd', 'a bomb after a message', [of('zstd', 'a'), zstdCompressSync(zeros(4 * MIB))], tooLarge],
] as const)('P6 P10: %s is rejected with %s', async ([encoding, , parts, rejection], { api }) => {
  await createStream(api);
  const headers = { 'content-encoding': encoding, 'content-type': 'text/plain' };
  const body = Buffer.concat(parts);

  expect(told(await api.call(`POST ${STREAM}/messages`, { body, headers }))).toMatchObject(
    rejection,
  );
  expect(await nextOffset(api)).toBe(0);
  expect((await api.call(`POST ${STREAM}/messages`, { body: 'after' })).status).toBe(200);
});
