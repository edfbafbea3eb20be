import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { allocateBytes, encodeUtf8 } from '../../lib/wire/bytes.ts';

test('arrays that share a slab start as zeros and never overlap', async () => {
  const text = fc.string({ unit: 'grapheme', maxLength: 400, size: 'max' });
  const requests = fc.array(fc.oneof(fc.nat(3_000), text), { maxLength: 30, size: 'max' });
  await fc.assert(
    fc.property(requests, (sizesAndTexts) => {
      const arrays = sizesAndTexts.map((one, index) => {
        if (typeof one === 'string') return encodeUtf8(one);
        const bytes = allocateBytes(one);
        expect(Buffer.alloc(one).equals(bytes)).toBe(true);
        return bytes.fill(index + 1);
      });
      sizesAndTexts.forEach((one, index) => {
        const expected = typeof one === 'string' ? Buffer.from(one) : Buffer.alloc(one, index + 1);
        expect(expected.equals(arrays[index])).toBe(true);
      });
    }),
    { numRuns: 50 },
  );
});
