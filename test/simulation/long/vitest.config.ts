import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** The seed sweep and the mutations. Each test runs the simulation in a child process. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    include: ['test/simulation/long/**/*.test.ts'],
    maxConcurrency: availableParallelism(),
    testTimeout: 1_800_000,
  },
});
