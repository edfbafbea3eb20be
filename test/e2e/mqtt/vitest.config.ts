import { defineConfig } from 'vitest/config';

/** Real MQTT clients against server processes. Needs Python, openssl, mosquitto and its clients. */
export default defineConfig({
  test: {
    root: '.',
    include: ['test/e2e/mqtt/**/*.test.ts'],
    testTimeout: 300_000,
    hookTimeout: 60_000,
  },
});
