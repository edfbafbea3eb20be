import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { expect, test } from 'vitest';

const PROGRAM = join(import.meta.dirname, 'trace.ts');

function trace(...options) {
  return spawnSync(process.execPath, [PROGRAM, ...options], { encoding: 'utf8' });
}

test('a trace repeats, and a changed program has another', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'varve-trace-'));
  const expected = join(folder.path, 'before.txt');
  const runs = ['--scenario', 'mixed-publishes', '--seeds', '2'];
  const before = trace(...runs, '--dump', folder.path);
  writeFileSync(expected, before.stdout);

  const again = trace(...runs, '--expect', expected);
  const changed = trace(...runs, '--expect', expected, '--mutation', 'commit-any-epoch');

  expect(before.stdout).toMatch(/^(mixed-publishes \d [0-9a-f]{16} [1-9]\d* requests\n){2}$/);
  expect(readFileSync(join(folder.path, 'mixed-publishes-0.txt'), 'utf8')).toContain(
    'table.update',
  );
  expect(again).toMatchObject({
    status: 0,
    stdout: before.stdout,
    stderr: 'compared 2 of 2 expected runs\n',
  });
  expect(changed).toMatchObject({ status: 1, stderr: expect.stringContaining('trace differs') });
});

test('a trace names the code that no run reached', () => {
  const files = 'lib/stores/aws/read/fill-page.ts,lib/server/server.ts';

  const { stderr } = trace('--scenario', 'mixed-publishes', '--coverage', files);

  expect(stderr).toMatch(
    /^not reached: lib\/stores\/aws\/read\/fill-page.ts:\d+ .*function fillPage/m,
  );
  expect(stderr).toContain('not reached: lib/server/server.ts was never loaded');
});
