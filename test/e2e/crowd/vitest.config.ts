import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** Thousands of connections to one server. Needs Linux, to count the server's open files in /proc. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    maxWorkers: 1,
    include: ['test/e2e/crowd/**/*.test.ts'],
    testTimeout: 180_000,
    hookTimeout: 60_000,
  },
});
