import { defineConfig } from 'vitest/config';

/** Thousands of connections to one server. Needs Linux, to count the server's open files in /proc. */
export default defineConfig({
  test: {
    root: '.',
    include: ['test/e2e/crowd/**/*.test.ts'],
    pool: 'forks',
    fileParallelism: false,

    testTimeout: 180_000,
    hookTimeout: 60_000,
  },
});
