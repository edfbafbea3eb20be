import { defineConfig } from 'vitest/config';

/** Real stream clients against server processes. Needs Python and openssl, and for the full run Java, Maven and Go. */
export default defineConfig({
  test: {
    root: '.',
    include: ['test/e2e/stream/**/*.test.ts'],
    testTimeout: 300_000,
    hookTimeout: 60_000,
  },
});
