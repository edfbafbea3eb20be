import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const RUNTIME = new URL('../../lib/cli/dev/runtime.ts', import.meta.url);
const LOCAL = { '.env.local': 'DB=mine' };
const OTHER = { 'other.env': 'DB=other' };
const READ = "readFileSync('other.env', 'utf8')";
const PARSED = `require('node:util').parseEnv(${READ})`;
const EACH = `for (const [name, value] of Object.entries(${PARSED}))`;
const PICK = `{ const env = {}; const name = 'DB'; env[name] = process.env[name]; process.env.DB = env.DB; }`;
const ADOPT = 'const db = process.env.DB; env.DB = db';
const APART = '\n'.repeat(8);
const FROM_CHILD = `String(require('node:child_process').execFileSync(process.execPath, ['-p', 'process.env.DB'])).trim()`;

test.for([
  ['never calls its loader', 'shared', '', {}],
  ['loads only .env.local', 'mine', "loadEnvFile('.env.local')", LOCAL],
  ['loads only another file', 'other', "loadEnvFile('other.env')", OTHER],
  ['loads .env first', 'shared', "loadEnvFile(); loadEnvFile('other.env')", OTHER],
  ['only reads .env', 'shared', "readFileSync('.env')", {}],
  ['has a Windows path', 'C:\\repo', '', { '.env': 'DB="C:\\repo"\nKEY=k' }],
  ['has a $ in a password', 'pa$S1', '', { '.env': 'DB=pa$S1\nKEY=k' }],
  ['reads a template', 'shared', "readFileSync('.env.sample')", { '.env.sample': 'DB=' }],
  ['never calls its loader, beside .env.local', 'shared', '', LOCAL],
  ['does not expand a reference', `$\{KEY}`, '', { '.env': `DB=$\{KEY}\nKEY=k` }],
  ['reads another file as data', 'shared', READ, OTHER],
  [
    'then copies the variables',
    'shared',
    `${READ}; const all = { ...env }; env.DB = all.DB`,
    OTHER,
  ],
  ['then clones them', 'shared', `${READ}; env.DB = structuredClone(env).DB`, OTHER],
  [
    'then computes the name',
    'shared',
    `${READ}; const name = 'DB'; const value = env[name]; env.DB = value`,
    OTHER,
  ],
  ['then picks some', 'shared', `${READ}; ${PICK}`, OTHER],
  ['then sets a default', 'shared', `${READ}; env.DB ??= 'default'`, OTHER],
  ['then starts a process', 'shared', `${READ}; env.DB = ${FROM_CHILD}`, OTHER],
  ['loads by hand with ??=', 'other', `${EACH} env[name] ??= value`, OTHER],
  ['loads by hand with in', 'other', `${EACH} if (!(name in env)) env[name] = value`, OTHER],
  ['loads by hand with a merge', 'other', `Object.assign(env, { ...${PARSED}, ...env })`, OTHER],
  ['loads one name by hand', 'other', `const file = ${PARSED}; env.DB ||= file.DB`, OTHER],
  [
    'loads it in a block',
    'other',
    `const file = ${PARSED}; if (!env.DB) {\nenv.DB = file.DB; }`,
    OTHER,
  ],
  [
    'replaces the object',
    'other',
    `process.env = { ...${PARSED}, ...process.env }; ${ADOPT}`,
    OTHER,
  ],
  ['merges its settings', 'other', `const all = { ...${PARSED}, ...env }; env.DB = all.DB`, OTHER],
  [
    'merges them with assign',
    'other',
    `const all = Object.assign({}, ${PARSED}, env); env.DB = all.DB`,
    OTHER,
  ],
  [
    'falls back on the file',
    'other',
    `const file = ${PARSED}; const db = env.DB ?? file.DB; env.DB = db`,
    OTHER,
  ],
  [
    'falls back on it in a function',
    'other',
    `const file = ${PARSED}; const get = (name) => env[name] || file[name]; ${APART} env.DB = get('DB')`,
    OTHER,
  ],
  ['loads through an alias', 'other', `const to = env; ${EACH} to[name] ??= value`, OTHER],
  [
    'loads into a parameter',
    'other',
    `((to) => { ${EACH} if (!(name in to)) to[name] = value; })(env)`,
    OTHER,
  ],
  [
    'loads in a long loop',
    'other',
    `${EACH} {\n      if (env[name]) continue;${APART}      env[name] = value;\n    }`,
    OTHER,
  ],
  [
    'merges defaults beside .env.local',
    'shared',
    'const all = { ...{ DB: 1 }, ...env }; env.DB = all.DB',
    LOCAL,
  ],
  [
    'reads data, and falls back on a constant',
    'shared',
    `${READ}; const db = env.DB ?? 'DB'; env.DB = db`,
    OTHER,
  ],
  [
    'reads data, and fills its settings',
    'shared',
    `${READ}; const all = {}; const name = 'DB'; all[name] ??= env[name]; env.DB = all.DB`,
    OTHER,
  ],
  [
    'reads data, and adds to the variables',
    'shared',
    `${READ}; const child = {}; const all = { ...process.env, ...child.env }; env.DB = all.DB`,
    OTHER,
  ],
  [
    'reads .env, and merges defaults',
    'shared',
    "readFileSync('.env'); const all = { ...{ DB: 1 }, ...env }; env.DB = all.DB",
    {},
  ],
  [
    'reads .env, and falls back on defaults',
    'shared',
    "readFileSync('.env'); const own = { DB: 1 }; const db = env.DB ?? own.DB; env.DB = db",
    LOCAL,
  ],
  [
    'merges a file that it read before .env',
    'other',
    `const file = ${PARSED}; readFileSync('.env'); const all = { ...file, ...env }; env.DB = all.DB`,
    OTHER,
  ],
  [
    'gives a worker a copy',
    'shared',
    "new (require('node:worker_threads').Worker)('', { eval: true, workerData: { env: { ...process.env } } })",
    {},
  ],
  ['requires the variable', 'shared', "if (!env.DB) throw new Error('call dotenv()')", LOCAL],
  ['sets the variable before it loads', 'own', "env.DB = 'own'; loadEnvFile('other.env')", OTHER],
  ['fails to load a file', 'shared', "try { loadEnvFile('missing.env') } catch {}", LOCAL],
])('DV1: a handler that %s has the rest of .env during its import', ([, database, code, files]) => {
  expect(importHandler(code, files)).toBe(`${database} k\n`);
});

test.for([
  ['reads a file with another value', true, READ],
  ['loads it', false, `${EACH} env[name] ??= value`],
  ['merges it', false, `const all = { ...${PARSED}, ...env }`],
  ['reads .env', false, "readFileSync('.env')"],
] as const)('DV1: a handler that %s is told that .env has won: %s', ([, isTold, code]) => {
  const output = importHandler(code, OTHER, 'export const handler = () => {}');
  expect(output.includes('.env has set DB, although')).toBe(isTold);
});

function importHandler(code: string, files: object, end = 'process.exit()'): string {
  const cwd = mkdtempSync(join(tmpdir(), 'varve-env-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [name, text] of Object.entries({ '.env': 'DB=shared\nKEY=k', ...files }))
    writeFileSync(join(cwd, name), text);
  const source = `import { readFileSync } from 'node:fs'; import { env, loadEnvFile } from 'node:process';
    ${code}; console.log(env.DB, env.KEY); ${end};`;
  const file = join(cwd, 'h.js');
  writeFileSync(file, source);
  const load = { file, source, handler: 'handler', envFile: join(cwd, '.env'), imports: {} };
  const script = `import('${RUNTIME}').then(() => process.emit('message', ${JSON.stringify(load)}))`;

  return execFileSync(process.execPath, ['-e', script], { cwd, env: {}, encoding: 'utf8' });
}
