import { expect, test } from 'vitest';
import { measureSteady } from './steady-load.ts';
import { faultsOf } from './steady-verdict.ts';

test('a small stage reaches a steady state, at the price that varve cost gives', async () => {
  const figures = await measureSteady({ seed: 1, rate: 1 });

  expect(faultsOf(figures), JSON.stringify(figures)).toEqual([]);
}, 1_800_000);
