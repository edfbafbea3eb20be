import { defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';

/** Kills processes, traces system calls and fills disks. Needs Linux, root and strace. */
export default defineConfig({
  test: {
    ...SHARED_OPTIONS,
    include: ['test/e2e/durability/*.test.ts'],
    // The tests compete for the disk.
    maxWorkers: 1,
    testTimeout: 120_000,
  },
});
