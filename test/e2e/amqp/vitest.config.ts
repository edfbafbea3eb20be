import { defineConfig } from 'vitest/config';

/** Real AMQP clients against server processes. Needs Python and openssl. */
export default defineConfig({
  test: {
    root: '.',
    include: ['test/e2e/amqp/**/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 60_000,
  },
});
