import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** Needs `chromium` on PATH, or its path in CHROMIUM. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    maxWorkers: 1,
    include: ['test/e2e/console/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 30_000 } },
  },
});
