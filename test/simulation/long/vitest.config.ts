import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';
import { SEEDS } from './seed-count.ts';

const HOUR_MS = 3_600_000;

/** The seed sweep and the mutations. Each test runs the simulation in a child process. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    include: ['test/simulation/long/**/*.test.ts'],
    maxConcurrency: availableParallelism(),
    // The slowest scenario takes seconds per seed.
    testTimeout: SEEDS > 100 ? 12 * HOUR_MS : 3 * HOUR_MS,
  },
});
