import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** The bundles under the real Lambda runtime client: `npm run test:functions`. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    maxWorkers: 1,
    include: ['test/e2e/functions/**/*.test.ts'],
    testTimeout: 180_000,
    hookTimeout: 120_000,
  },
});
