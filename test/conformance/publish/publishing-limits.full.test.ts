import { gzipSync, zstdCompressSync } from 'node:zlib';
import { describe, expect } from 'vitest';
import type { Api } from '../../support/api.ts';
import { test } from '../../support/api-test.ts';
import { bodyOfSize, PUBLISH_FORMATS, utf8 } from '../../support/publish/publish-formats.ts';
import { createStream, nextOffset, STREAM, told } from '../../support/publish/publish-steps.ts';

const MIB = 1_048_576;
const REQUEST_MAX = 4 * MIB;

const send = (api: Api, body: Uint8Array, headers: { readonly [name: string]: string }) =>
  api.call(`POST ${STREAM}/messages`, { body, headers });

describe('a request', () => {
  const encodings = [
    ['plain', (body: Uint8Array) => body, {}],
    ['gzip', gzipSync, { 'content-encoding': 'gzip' }],
    ['zstd', zstdCompressSync, { 'content-encoding': 'zstd' }],
  ] as const;
  const combinations = PUBLISH_FORMATS.flatMap((format) =>
    encodings.map(([name, encode, headers]) => ({ format, encoding: name, encode, headers })),
  );

  test.for(combinations)(
    'P6: has at most 4 MiB, decoded: $format.name $encoding',
    async ({ format, encode, headers }, { api }) => {
      await createStream(api);
      const type = { 'content-type': format.type, ...headers };
      const [fits, exceeds] = [REQUEST_MAX, REQUEST_MAX + 1].map((size) =>
        bodyOfSize(format, size),
      );

      expect([fits?.length, exceeds?.length]).toEqual([REQUEST_MAX, REQUEST_MAX + 1]);
      expect(told(await send(api, encode(fits ?? utf8('')), type))).toMatchObject({ stored: 8 });
      expect(told(await send(api, encode(exceeds ?? utf8('')), type))).toMatchObject({
        status: 413,
        code: 'request_too_large',
        limit: REQUEST_MAX,
        actual: REQUEST_MAX + 1,
      });
      expect(await nextOffset(api)).toBe(8);
    },
  );
});
