/**
 * Costly tests are divided among five turns, and each CI run takes one. `.ci/run` sets `VARVE_TEST_TURN`.
 * Without it, every test runs.
 */
import process from 'node:process';

const TURNS = 5;

export function isSkipped(position: number, turn = process.env['VARVE_TEST_TURN']): boolean {
  if (!turn) return false;
  if (!/^\d+$/.test(turn)) throw new Error(`VARVE_TEST_TURN must be a whole number, not ${turn}`);
  return position % TURNS !== Number(turn) % TURNS;
}

export const TURN_TAGS = [
  { name: 'sampled', description: 'Independent tests, of which each turn runs a fifth.' },
  ...Array.from({ length: TURNS }, (_, turn) => ({
    name: `turn-${turn}`,
    description: 'The other turns skip these tests and their hooks.',
    ...(isSkipped(turn) && { skip: true }),
  })),
];
