import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { IS_FULL } from '../../support/full-run.ts';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';
import { SEEDS } from './seed-count.ts';

const HOUR_MS = 3_600_000;

/** The seed sweep and the mutations. Each test runs the simulation in a child process. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    include: ['test/simulation/long/**/*.test.ts'],
    maxConcurrency: availableParallelism(),
    // The slowest scenario takes seconds per seed, and a stale mutation may need the whole sweep's seeds.
    testTimeout: IS_FULL || SEEDS > 100 ? 12 * HOUR_MS : HOUR_MS / 2,
  },
});
