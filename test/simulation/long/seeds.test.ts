/** Sweeps the seeds of every scenario, with small limits and with the real ones. */
import { expect, test } from 'vitest';
import { IS_FULL } from '../../support/full-run.ts';
import { MUTATIONS } from '../mutations/mutations.ts';
import { simulate } from '../run-program.ts';
import { SCENARIO_NAMES } from '../scenarios/scenario-names.ts';
import { SEEDS } from './seed-count.ts';

const SEEDS_OF_REAL_LIMITS = Math.ceil(SEEDS / 5);

/** A short sweep runs in one process, because it would otherwise spend most of its time in start-up and warm-up. */
const SELECTIONS =
  SEEDS <= 20
    ? [{ name: 'all scenarios', flags: [], scenarios: SCENARIO_NAMES.length }]
    : SCENARIO_NAMES.map((name) => ({ name, flags: ['--scenario', name], scenarios: 1 }));

async function expectRuns(count: number, flags: readonly string[]): Promise<void> {
  const { code, output } = await simulate(...flags);

  expect(output).toMatch(new RegExp(`^${count} runs`, 'm'));
  expect(code).toBe(0);
}

test('a sweep of 2,000 seeds covers every seed that may detect a mutation', () => {
  expect(MUTATIONS.filter(({ seedsMax }) => seedsMax > 2_000)).toEqual([]);
});

test.concurrent.each(SELECTIONS)('P1 P2 P7 P8: every seed passes: $name', ({ flags, scenarios }) =>
  expectRuns(SEEDS * scenarios, [...flags, '--seeds', `${SEEDS}`]),
);

test.concurrent.each(SELECTIONS)('with the real limits: $name', ({ flags, scenarios }) => {
  const seeds = ['--seeds', `${SEEDS_OF_REAL_LIMITS}`, '--from', `${SEEDS}`];
  return expectRuns(SEEDS_OF_REAL_LIMITS * scenarios, [...flags, '--limits', 'real', ...seeds]);
});

// simulate.test.ts replays one scenario in every run.
test.concurrent.each(IS_FULL ? [7, 77] : [])('seed %i of every scenario replays exactly', (seed) =>
  expectRuns(2 * SCENARIO_NAMES.length, ['--seeds', '1', '--from', `${seed}`, '--twice']),
);
