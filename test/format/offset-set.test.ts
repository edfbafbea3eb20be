import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { firstOf, type OffsetRuns, runOf, runsOf } from '../../lib/core/groups/offset-runs.ts';
import { encodeOffsetSet, readOffsetSet } from '../../lib/stores/format/offset-set.ts';
import { VarintReader } from '../../lib/wire/varint.ts';
import { someRuns } from '../support/groups/delivery-values.ts';

function roundTrip(runs: OffsetRuns, base: number): OffsetRuns {
  const reader = new VarintReader(encodeOffsetSet(runs, base));
  const read = readOffsetSet(reader, base);
  expect(reader.position).toBe(reader.source.length);
  return read;
}

test('an offset set round-trips', async () => {
  await fc.assert(
    fc.property(someRuns, fc.nat(10), (runs, below) => {
      const base = Math.max((firstOf(runs) ?? 0) - below, 0);
      expect(roundTrip(runs, base)).toEqual(runs);
    }),
  );
});

test('an empty set round-trips', () => {
  expect(roundTrip([], 7)).toEqual([]);
  expect(encodeOffsetSet([], 7)).toEqual(Uint8Array.of(0));
});

test('a run takes three bytes, and 10 000 alternating offsets take one bit each', () => {
  expect(encodeOffsetSet(runOf(1_000, 1_100), 1_000)).toEqual(Uint8Array.of(2, 0, 100));
  const scattered = runsOf(Array.from({ length: 5_000 }, (_, index) => 2 * index));
  expect(encodeOffsetSet(scattered, 0)).toHaveLength(1_250 + 3);
  expect(roundTrip(scattered, 0)).toEqual(scattered);
});

test.each([
  ['no bytes', []],
  ['an empty run', [2, 0, 0]],
  ['adjacent runs', [4, 0, 1, 0, 1]],
  ['truncated runs', [4, 0, 1]],
  ['a truncated bitmap', [5, 0, 1]],
  ['a bitmap that begins before its first offset', [3, 0, 2]],
  ['a bitmap that extends past its last offset', [5, 0, 1, 0]],
  ['an empty bitmap', [1, 0]],
])('rejects %s', (_what, bytes) => {
  expect(() => readOffsetSet(new VarintReader(Uint8Array.from(bytes)), 0)).toThrow();
});
