import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const RUNTIME = new URL('../../lib/cli/dev/runtime.ts', import.meta.url);
const LOCAL = { '.env.local': 'DB=mine' };
const OTHER = { 'other.env': 'DB=other' };

test.for([
  ['never calls its loader', 'shared', '', {}],
  ['loads only .env.local', 'mine', "loadEnvFile('.env.local')", LOCAL],
  ['loads only another file', 'other', "loadEnvFile('other.env')", OTHER],
  ['loads .env first', 'shared', "loadEnvFile(); loadEnvFile('other.env')", OTHER],
  ['only reads .env', 'shared', "readFileSync('.env')", {}],
  ['has a Windows path', 'C:\\repo', '', { '.env': 'DB="C:\\repo"\nKEY=k' }],
  ['has a $ in a password', 'pa$S1', '', { '.env': 'DB=pa$S1\nKEY=k' }],
  ['reads a template', 'shared', "readFileSync('.env.sample')", { '.env.sample': 'DB=' }],
])('DV1: a handler that %s has the rest of .env during its import', ([, database, code, files]) => {
  const cwd = mkdtempSync(join(tmpdir(), 'varve-env-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [name, text] of Object.entries({ '.env': 'DB=shared\nKEY=k', ...files }))
    writeFileSync(join(cwd, name), text);
  const source = `import { readFileSync } from 'node:fs'; import { env, loadEnvFile } from 'node:process';
    ${code}; console.log(env.DB, env.KEY); process.exit();`;
  const file = join(cwd, 'h.js');
  writeFileSync(file, source);
  const load = { file, source, envFile: join(cwd, '.env'), hasLoader: true, imports: {} };
  const script = `import('${RUNTIME}').then(() => process.emit('message', ${JSON.stringify(load)}))`;

  const output = execFileSync(process.execPath, ['-e', script], { cwd, env: {}, encoding: 'utf8' });

  expect(output).toBe(`${database} k\n`);
});
