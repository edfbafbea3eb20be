import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CorruptChunk } from '../../lib/stores/format/corrupt-chunk.ts';
import {
  decodePublisherMeta,
  encodePublisherMeta,
} from '../../lib/stores/format/publisher-meta.ts';

test('publisher metadata round-trips', async () => {
  const metas = fc.record({
    count: fc.maxSafeNat(),
    duplicates: fc.maxSafeNat(),
    delta: fc.maxSafeNat(),
    gaps: fc.maxSafeNat(),
  });
  await fc.assert(
    fc.property(metas, (meta) => {
      expect(decodePublisherMeta(encodePublisherMeta(meta), 'it')).toEqual(meta);
    }),
  );
});

test('typical metadata takes four bytes', () => {
  const usual = { count: 100, duplicates: 0, delta: 0, gaps: 0 };

  expect(encodePublisherMeta(usual)).toEqual(Uint8Array.of(100, 0, 0, 0));
});

test.each([[[]], [[1, 0, 0]], [[1, 0, 0, 0, 0]], [[0x80]]])('%j is rejected', (bytes) => {
  expect(() => decodePublisherMeta(Uint8Array.from(bytes), 'publisher 3')).toThrow(CorruptChunk);
});
