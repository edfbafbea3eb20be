import { expect, test } from 'vitest';
import { GrowingBytes } from '../../../lib/stores/aws/segments/growing-bytes.ts';

const KIB = 1024;

test.each([
  ['none', 10, []],
  ['a few small parts', 10, [1, 0, 2]],
  ['the expected size', 5_000 * KIB, [2_000 * KIB, 2_999 * KIB, KIB]],
  ['more than the expected size', 10, [3, 4, 3_000 * KIB, 3_000 * KIB, 1]],
])('keeps every byte in order for %s', (_what, expectedMax, sizes) => {
  const parts = sizes.map((size, index) => new Uint8Array(size).fill(index + 1));
  const bytes = new GrowingBytes(expectedMax);
  for (const part of parts) bytes.add(part);

  expect(Buffer.compare(bytes.bytes(), Buffer.concat(parts))).toBe(0);
});
