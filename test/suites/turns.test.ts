import { expect, test } from 'vitest';
import { isSkipped } from './turns.ts';

const POSITIONS = [0, 1, 2, 3, 4, 5, 2 ** 32];

test('five consecutive turns run each test once', () => {
  const turns = ['998', '999', '1000', '1001', '1002'];
  const ran = turns.flatMap((turn) => POSITIONS.filter((position) => !isSkipped(position, turn)));

  expect(ran.sort((a, b) => a - b)).toEqual(POSITIONS);
});

test('without a turn, no test is skipped', () => {
  expect(POSITIONS.filter((position) => isSkipped(position, ''))).toEqual([]);
});

test('a mistyped turn is an error, because it would skip every sampled test', () => {
  expect(() => isSkipped(0, 'all')).toThrow('VARVE_TEST_TURN must be a whole number');
});
