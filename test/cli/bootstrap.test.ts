import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../support/temporary-folder.ts';

const SLOW_TO_STOP = `#!/bin/sh
trap 'sleep 0.1; touch "$0.stopped"; exit 1' INT
echo started
while :; do sleep 0.02; done`;

test('an interrupted installation ends only after npm has cleaned up', async () => {
  using folder = temporaryFolder();
  const at = (name) => join(folder.path, name);
  for (const name of ['scripts/bootstrap.mjs', 'package.json', 'package-lock.json'])
    cpSync(name, at(name));
  writeFileSync(at('npm'), SLOW_TO_STOP, { mode: 0o755 });
  const child = spawn(process.execPath, [at('scripts/bootstrap.mjs'), '--light'], {
    env: { PATH: `${folder.path}:${process.env.PATH}` },
    detached: true,
  });
  child.stderr.on('data', (text) => text.includes('started') && process.kill(-child.pid, 'SIGINT'));

  await once(child, 'exit');

  expect(existsSync(at('npm.stopped'))).toBe(true);
  expect(existsSync(at('.install.lock'))).toBe(false);
});
