import { expect, test } from 'vitest';
import { nextBatchSize } from '../../lib/wire/batch-size.ts';

const LIMITS = { targetMs: 100, sizeMax: 1_000 };

test.for([
  ['grows to what fits', 10, { finished: 10, elapsedMs: 40 }, 25],
  ['grows at most fourfold', 10, { finished: 10, elapsedMs: 0 }, 40],
  ['stops at the limit', 400, { finished: 400, elapsedMs: 1 }, 1_000],
  ['stays after a short batch', 400, { finished: 3, elapsedMs: 90 }, 400],
  ['falls to what fits after a slow batch', 400, { finished: 400, elapsedMs: 800 }, 50],
  ['falls to none after one slow message', 400, { finished: 1, elapsedMs: 101 }, 0],
])('LR45: the size %s', ([, size, pace, expected]) => {
  expect(nextBatchSize(size, pace, LIMITS)).toBe(expected);
});
