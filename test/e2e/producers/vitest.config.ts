import { defineConfig } from 'vitest/config';

/** Real producers against a real server. Needs Python and syslog-ng with its http module. */
export default defineConfig({
  test: {
    root: '.',
    include: ['test/e2e/producers/**/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 60_000,
  },
});
