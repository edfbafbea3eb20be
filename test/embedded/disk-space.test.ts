/** The units of a file system's counts. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { expect, onTestFinished, test, vi } from 'vitest';
import { diskSpace } from '../../lib/stores/embedded/sqlite/disk-space.ts';

test('FD46: counts fragments of 4 KiB where blocks have 1 MiB', () => {
  const stats = { bsize: 2 ** 20, frsize: 4_096, blocks: 5_120, bavail: 2_560 };
  const statfs = vi.spyOn(fs, 'statfsSync').mockReturnValue(stats);
  syncBuiltinESMExports();
  onTestFinished(() => {
    statfs.mockRestore();
    syncBuiltinESMExports();
  });

  expect(diskSpace('.')).toEqual({ free: 10 * 2 ** 20, reserved: 2 ** 20 });
});
