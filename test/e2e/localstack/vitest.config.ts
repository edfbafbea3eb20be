import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    include: ['test/e2e/localstack/*.test.ts', 'test/aws/emulator/objects.test.ts'],
    globalSetup: 'test/e2e/localstack/setup.ts',
    isolate: false,
    // Each deployment builds dist/.
    fileParallelism: false,
    hookTimeout: 300_000,
    testTimeout: 300_000,
  },
});
