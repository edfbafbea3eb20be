import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** Real producers against a real server. Needs Python and syslog-ng with its http module. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    maxWorkers: 1,
    include: ['test/e2e/producers/**/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 60_000,
  },
});
