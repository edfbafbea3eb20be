import { expect, test } from 'vitest';
import { verdictOf } from './neighbour-verdict.ts';

const UNHARMED = { refused: 0, lateMs: { publish: 2_000, delay: 0 } };
const LATE = { refused: 0, lateMs: { publish: 0, delay: 2_001 } };
const REFUSED = { ...UNHARMED, refused: 1 };

test.for([
  [{}, []],
  [{ during: REFUSED }, ['fault: refused']],
  [{ during: LATE }, ['fault: late']],
  [{ dollars: 15.1 }, ['fault: cost']],
  [{ later: LATE }, ['fault: lasting']],
  [{ later: REFUSED }, ['fault: lasting']],
])('a row whose faster run has %j has the faults %j', ([change, faults]) => {
  const slower = { rate: 10, dollars: 6, during: UNHARMED, later: UNHARMED };
  const verdict = verdictOf([slower, { ...slower, rate: 50, dollars: 15, ...change }], 5);

  expect(verdict.fault).toBe(faults.length);
  expect(Object.keys(verdict).filter((name) => name.startsWith('fault:'))).toEqual(faults);
});
