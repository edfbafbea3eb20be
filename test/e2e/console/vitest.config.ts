import { defineConfig } from 'vitest/config';

/** Needs `chromium` on PATH, or its path in CHROMIUM, and also nginx and openssl. */
export default defineConfig({
  test: {
    root: '.',
    include: ['test/e2e/console/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
  },
});
