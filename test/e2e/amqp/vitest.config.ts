import { defineConfig } from 'vitest/config';
import { TURN_TAGS } from '../../suites/turns.ts';

/** Real AMQP clients against server processes. Needs Python and openssl. */
export default defineConfig({
  test: {
    root: '.',
    tags: TURN_TAGS,
    include: ['test/e2e/amqp/**/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 60_000,
  },
});
