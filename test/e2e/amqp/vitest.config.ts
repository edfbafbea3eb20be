import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** Real AMQP clients against server processes. Needs Python and openssl. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    maxWorkers: 1,
    include: ['test/e2e/amqp/**/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 60_000,
  },
});
