import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { runCli } from '../support/cli.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

test.for(['users add shop --scope read:*/a --password-stdin', 'token keygen --keys FOLDER'])(
  'FD8: varve %s syncs the folder after its last rename',
  async (line) => {
    using folder = temporaryFolder();
    const synced = [];
    const spy = vi.spyOn(fs, 'fsyncSync').mockImplementation((descriptor) => {
      if (fs.fstatSync(descriptor).isDirectory()) synced.push(fs.readdirSync(folder.path));
    });
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
    const env = { VARVE_USERS: join(folder.path, 'users.json') };
    expect(
      await runCli(line.replace('FOLDER', folder.path), { env, input: 'secret\n' }),
    ).toMatchObject({ code: 0 });
    expect(synced.at(-1)).toEqual(fs.readdirSync(folder.path));
  },
);
