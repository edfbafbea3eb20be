import { expect, test } from 'vitest';
import { PUBLISHES_MAX, shortenToBound, slowToBound } from './publish-bound.ts';

const TWICE_THE_BOUND = { seed: 1, rate: 100, seconds: PUBLISHES_MAX / 50 };

test('a load at the bound is unchanged', () => {
  const load = { seed: 1, rate: 100, seconds: PUBLISHES_MAX / 100 };

  expect(shortenToBound(load)).toEqual(load);
  expect(slowToBound(load)).toEqual(load);
});

test('a shortened load keeps its rate', () => {
  expect(shortenToBound(TWICE_THE_BOUND)).toEqual({
    ...TWICE_THE_BOUND,
    seconds: PUBLISHES_MAX / 100,
  });
});

test('a slowed load keeps its duration', () => {
  expect(slowToBound(TWICE_THE_BOUND)).toEqual({ ...TWICE_THE_BOUND, rate: 50 });
});
