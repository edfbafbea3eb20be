import { defineConfig } from 'vitest/config';

/** The bundles under the real Lambda runtime client: `npm run test:functions`. */
export default defineConfig({
  test: {
    root: '.',
    include: ['test/e2e/functions/**/*.test.ts'],
    pool: 'forks',
    fileParallelism: false,

    testTimeout: 180_000,
    hookTimeout: 120_000,
  },
});
