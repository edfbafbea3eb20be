import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../support/vitest-options.ts';

/** Needs S3 and DynamoDB at AWS_ENDPOINT_URL, which `npm run test:aws` provides. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    include: ['test/aws/emulator/**/*.test.ts'],
    isolate: false,
    testTimeout: 300_000,
  },
});
