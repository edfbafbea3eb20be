/** Runs three generators with their default options, and the same job through each client. The programs are in `generated/`. */
import { cpSync, globSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { ROUTES } from '../../../lib/protocols/http/app.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { pythonTool, ROOT, run } from '../../../scripts/local/tools.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

type Fields = Record<string, unknown>;

const GO_GENERATOR = 'github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0';
const NPM_PACKAGES = [
  'openapi-typescript@7.13.0',
  'openapi-fetch@0.17.0',
  // The generator needs the compiler API of version 5. The clone's compiler checks its output.
  'typescript@5.9.3',
  '@types/node@26.6.13',
];

/** The one setting that each program changes, by resource. */
const CHANGES: Record<string, Fields> = {
  'streams/s': { max_length: 5 },
  'queues/q': { max_length: 5 },
  'streams/s/groups/g': { max_in_flight: 5 },
  'streams/idle/groups/g/push': { batch_size: 5 },
};

/** Every setting differs from its default. */
function declarations(url: string): Record<string, Fields> {
  return {
    'streams/s': { max_age: '7D', segment_max_bytes: 4_096 },
    'queues/failed': {},
    'queues/q': { overflow: 'reject-publish', dead_letter_queue: 'failed', lease: '2m' },
    'streams/s/groups/g': { ordering: 'key', on_failure: 'hold', max_attempts: 20 },
    'streams/idle': {},
    'streams/idle/groups/g': {},
    'streams/idle/groups/g/push': { url, format: 'batch', concurrency: 1, paused: true },
    'policies/reject': { pattern: '^governed$', definition: { overflow: 'reject-publish' } },
  };
}

async function runPython(cwd: string, url: string): Promise<void> {
  const generator = await pythonTool({ name: 'openapi-python-client', version: '0.29.1' });
  // The generator formats its output with a program from its own environment.
  const PATH = [dirname(generator), process.env['PATH']].join(delimiter);
  const options = { cwd, env: { PATH, PYTHONPATH: 'varve-client' } };
  await run(generator, ['generate', '--path=openapi.json'], options);
  expect(globSync('varve-client/*/api/*/[a-z]*.py', { cwd })).toHaveLength(ROUTES.length);
  await run('python', ['main.py', url], options);
}

async function runGo(cwd: string, url: string): Promise<void> {
  const flags = ['-generate=types,client', '-package=main', '-o=client.go'];
  await run('go', ['mod', 'init', 'client'], { cwd });
  await run('go', ['run', GO_GENERATOR, ...flags, 'openapi.json'], { cwd });
  await run('go', ['mod', 'tidy'], { cwd });
  await run('go', ['run', '.', url], { cwd });
}

async function runTypeScript(cwd: string, url: string): Promise<void> {
  writeFileSync(join(cwd, 'package.json'), '{"type": "module"}');
  await run('npm', ['install', '--no-audit', ...NPM_PACKAGES], { cwd });
  await run('npx', ['openapi-typescript', 'openapi.json', '--output', 'api.d.ts'], { cwd });
  const tsc = join(ROOT, 'node_modules/.bin/tsc');
  await run(tsc, ['--strict', '--module', 'nodenext', '--types', 'node', 'main.mts'], { cwd });
  await run(process.execPath, ['main.mjs', url], { cwd });
}

test.for([
  ['openapi-python-client', runPython],
  ['oapi-codegen', runGo],
  ['openapi-typescript', runTypeScript],
] as const)(
  'IN22: a client from %s publishes, delays, reads, commits, works, and changes single settings',
  { timeout: 900_000 },
  async ([, runProgram]) => {
    await using server = await startServer();
    using folder = temporaryFolder();
    const call = async (path: string, init?: RequestInit): Promise<Fields> => {
      const response = await fetch(`${server.url}/v1/${path}`, init);
      expect(response.ok, await response.clone().text()).toBe(true);
      return await response.json();
    };
    const settingsOf = async (path: string): Promise<Fields> => {
      const { settings, status: _, ...target } = await call(path);
      return settings ?? target;
    };
    for (const [path, body] of Object.entries(declarations(server.url)))
      await call(path, { method: 'PUT', body: JSON.stringify(body) });
    const expected = new Map<string, Fields>();
    for (const [path, change] of Object.entries(CHANGES))
      expected.set(path, { ...(await settingsOf(path)), ...change });
    cpSync(join(import.meta.dirname, 'generated'), folder.path, { recursive: true });
    writeFileSync(join(folder.path, 'openapi.json'), JSON.stringify(await call('openapi.json')));

    await runProgram(folder.path, server.url);

    for (const [path, settings] of expected) expect(await settingsOf(path), path).toEqual(settings);
    expect(await call('queues/governed')).toMatchObject({
      effective_settings: { overflow: { value: 'reject-publish' } },
    });
    expect(await call('delayed?stream=s&count=true')).toMatchObject({ count: 1 });
    expect(await call('streams/s/consumers/audit')).toMatchObject({ next: 1 });
    expect(await call('streams/s/groups/g')).toMatchObject({ committed: 2 });
  },
);
