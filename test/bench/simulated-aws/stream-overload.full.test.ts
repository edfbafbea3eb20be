import { expect, test } from 'vitest';
import { measureStreamOverload } from './stream-overload.ts';

test('a stream takes all of 600 publishes a second again after an overload', async () => {
  const figures = await measureStreamOverload({ seed: 1, rate: 600, peak: 1_200 });

  expect(figures.refused).toBeGreaterThan(0);
  expect(figures).toMatchObject({ 'refused in the last 10 s': 0, 'lost or doubled': 0 });
}, 600_000);
