import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** Needs the npm and PyPI registries, git, python3 and `chromium` on PATH. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    maxWorkers: 1,
    include: ['test/e2e/package/*.test.ts'],
    testTimeout: 300_000,
    hookTimeout: 300_000,
  },
});
