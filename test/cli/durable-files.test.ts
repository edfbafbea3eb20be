import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { runCli } from '../support/cli.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

function onSync(listener) {
  const spy = vi.spyOn(fs, 'fsyncSync').mockImplementation((descriptor) => {
    listener(fs.fstatSync(descriptor));
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
  });
}

test.for(['users add shop --scope read:*/a --password-stdin', 'token keygen --keys FOLDER'])(
  'FD8: varve %s syncs the folder after its last rename',
  async (line) => {
    using folder = temporaryFolder();
    const synced = [];
    onSync((stats) => stats.isDirectory() && synced.push(fs.readdirSync(folder.path)));
    const env = { VARVE_USERS: join(folder.path, 'users.json') };
    expect(
      await runCli(line.replace('FOLDER', folder.path), { env, input: 'secret\n' }),
    ).toMatchObject({ code: 0 });
    expect(synced.at(-1)).toEqual(fs.readdirSync(folder.path));
  },
);

test('FD8: varve token keygen syncs every file and folder that it creates', async () => {
  using folder = temporaryFolder();
  const synced = new Set();
  onSync((stats) => synced.add(stats.ino));
  expect(await runCli(`token keygen --keys ${folder.path}/new/keys`)).toMatchObject({ code: 0 });
  const names = ['.', ...fs.readdirSync(folder.path, { recursive: true })];
  expect(names.filter((name) => !synced.has(fs.statSync(join(folder.path, name)).ino))).toEqual([]);
});
