import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** Real MQTT clients against server processes. Needs Python, openssl, mosquitto and its clients. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    maxWorkers: 1,
    include: ['test/e2e/mqtt/**/*.test.ts'],
    testTimeout: 120_000,
    hookTimeout: 60_000,
  },
});
