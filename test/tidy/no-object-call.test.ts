/** The linter's plugin against `Object(value)`, whose result is an `any`. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../support/temporary-folder.ts';

const ROOT = join(import.meta.dirname, '../..');
const REFUSED = [
  'Object(value).name;',
  'Object();',
  'values.map(Object);',
  'Array.from(values, Object);',
];
const ALLOWED = ['Object.keys(value);', 'values.map(Object.keys);', 'value instanceof Object;'];

test('the linter refuses Object as a function and as a callback', () => {
  using folder = temporaryFolder();
  copyFileSync(join(ROOT, 'scripts/no-object-call.grit'), join(folder.path, 'plugin.grit'));
  writeFileSync(join(folder.path, 'biome.json'), JSON.stringify({ plugins: ['plugin.grit'] }));
  const lines = [...REFUSED, ...ALLOWED];
  writeFileSync(join(folder.path, 'sample.ts'), lines.join('\n'));

  const { stdout } = spawnSync(
    join(ROOT, 'node_modules/.bin/biome'),
    ['lint', '--reporter=github', 'sample.ts'],
    { cwd: folder.path, encoding: 'utf8' },
  );

  const reported = stdout.matchAll(/title=plugin,file=[^,]+,line=(\d+)/g);
  expect(Array.from(reported, ([, line]) => lines[Number(line) - 1])).toEqual(REFUSED);
});
