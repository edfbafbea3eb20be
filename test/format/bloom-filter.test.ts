import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { BloomBuilder, mayContain } from '../../lib/stores/format/segments/bloom-filter.ts';

function bloomOf(entries: Iterable<string | Uint8Array>): Uint8Array {
  const builder = new BloomBuilder();
  for (const entry of entries) builder.add(entry);
  return builder.finish();
}

const numbered = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, index) => `${prefix}-${index}`);

test('there are no false negatives', async () => {
  const entry = fc.oneof(fc.string({ unit: 'binary' }), fc.uint8Array({ maxLength: 30 }));
  await fc.assert(
    fc.property(fc.array(entry), (entries) => {
      const bloom = bloomOf(entries);
      expect(entries.filter((added) => !mayContain(bloom, added))).toEqual([]);
    }),
  );
});

test('a string hashes like its UTF-8 bytes', () => {
  const bytes = new Uint8Array(Buffer.from('Zürich'));

  expect(bloomOf(['Zürich'])).toEqual(bloomOf([bytes]));
  expect(mayContain(bloomOf(['Zürich']), bytes)).toBe(true);
});

test('an empty filter has no bytes and contains nothing', () => {
  expect(bloomOf([])).toEqual(new Uint8Array(0));
  expect(mayContain(new Uint8Array(0), '')).toBe(false);
});

test.each([
  ['one repeated entry', Array.from({ length: 9_999 }, () => 'north'), 8],
  ['a hundred', numbered('sensor', 100), 200],
  ['the optimal capacity', numbered('sensor', 4_096), 8_192],
  ['the maximum capacity', numbered('sensor', 8_192), 8_192],
  ['over capacity', numbered('sensor', 8_193), 1],
])('the size grows with the distinct entries: %s', (_what, entries, bytes) => {
  expect(bloomOf(entries).length).toBe(bytes);
});

test('a filter over capacity matches everything', () => {
  const bloom = bloomOf(numbered('sensor', 9_000));

  expect(numbered('other', 1_000).every((entry) => mayContain(bloom, entry))).toBe(true);
});

// Entries of equal length: with a second CRC as the hash step, a tenth of them would be false positives.
test.each([
  [1, 0.002],
  [3, 0.003],
  [10, 0.002],
  [100, 0.002],
  [1_000, 0.002],
  [4_096, 0.002],
  [8_192, 0.03],
])('the false positive rate is low with %i entries', (count, share) => {
  const padded = (index: number) => `device-${String(index).padStart(6, '0')}`;
  const bloom = bloomOf(Array.from({ length: count }, (_, index) => padded(index)));
  const others = Array.from({ length: 20_000 }, (_, index) => padded(count + index));

  expect(others.filter((entry) => mayContain(bloom, entry)).length).toBeLessThan(20_000 * share);
});

test('the bits match the stored format', () => {
  expect(Buffer.from(bloomOf(['north'])).toString('hex')).toBe('0410400081000208');
});
