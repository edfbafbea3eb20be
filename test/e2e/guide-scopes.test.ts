/** Runs the guides' programs with only the scopes that `grantPublish` and `grantConsume` give them. */
import { execFile } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, expect, test } from 'vitest';
import { type Client, connect } from '../../lib/client/connect.ts';
import { pushEvent } from '../../lib/testing/testing.ts';
import { runCli } from '../support/cli.ts';
import { IS_FULL } from '../support/full-run.ts';
import { type ServerProcess, startServerProcess } from '../support/server-process.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { sign, TOKEN_SETTINGS } from '../support/tokens.ts';
import { filesBelow, readSource } from '../tidy/source-files.ts';

const PAGES = ['quick-start', 'publishing', 'handling']
  .map((name) => readSource(`docs/${name}.md`).text)
  .join('');
/** The publishing half of the client guide's example. */
const PUBLISHER = `${/^import [^`]*?varve\.publisher\([^`]*?close\(\);/m
  .exec(readSource('docs/client.md').text)?.[0]
  .replace("{ url: 'http://127.0.0.1:4600' }", '')}
console.log('offset', offset);`;
const ORDER = { id: '1', tenant: 'ada', total: 12, currency: 'EUR' };
const DEPOSIT = { key: 'ada', json: { type: 'Deposited', id: '1', cents: 5 } };
const NO_FAILURES = '"batchItemFailures":[]';

let project: string;
let server: ServerProcess;

/** A token takes the place of the function's role. */
function writeProject(): void {
  const save = (name, text) =>
    writeFileSync(
      join(project, name),
      text
        .replace('varve/client', resolve('lib/client/connect.ts'))
        .replace('connect()', 'connect({ token: process.env.VARVE_TOKEN })'),
    );
  for (const [, name, text] of PAGES.matchAll(/^```\w+ title="(.+)"\n([\s\S]*?)^```/gm))
    save(name, text);
  mkdirSync(join(project, 'ledger'));
  for (const { path, text } of filesBelow('examples/ledger', ['.ts', '.yaml']))
    save(`ledger/${basename(path)}`, text);
  save('till.ts', PUBLISHER);
  save('package.json', '{"type":"module"}');
  symlinkSync(resolve('node_modules'), join(project, 'node_modules'));
}

/** Creates only what the definitions and the pages' commands do. */
async function createResources(): Promise<Client> {
  const token = await sign({ scope: 'configure:*/* write:*/* read:*/* tag:administrator' });
  const commands = [
    ...['varve.yaml', 'ledger/varve.yaml'].map((file) => ['apply', '-f', join(project, file)]),
    ...PAGES.match(/(?<=^npx varve )\w+ create .*/gm),
  ];
  for (const command of commands) {
    const { code, err } = await runCli(command, {
      env: { VARVE_URL: server.url, VARVE_TOKEN: token },
    });
    expect(code, err).toBe(0);
  }
  return connect({ url: server.url, token });
}

beforeAll(async () => {
  const folder = temporaryFolder();
  project = folder.path;
  writeProject();
  server = await startServerProcess({ data: join(project, 'data'), environment: TOKEN_SETTINGS });
  return async () => {
    await server.end();
    folder[Symbol.dispose]();
  };
});

beforeAll(async () => {
  const owner = await createResources();
  await owner.stream('orders').publish({ json: ORDER });
  await owner.stream('bills').declare();
  await owner.stream('accounts').publish(DEPOSIT);
});

/** With an event, calls the file's handler and prints its result. */
async function runProgram(command: string, scope: string, event?: object): Promise<string> {
  const call = `import { handler } from './${command}'; console.log('%j', await handler(${JSON.stringify(event)}));`;
  const { stdout, stderr } = await promisify(execFile)(
    process.execPath,
    event ? ['--input-type=module', '-e', call] : command.split(' '),
    {
      cwd: project,
      env: {
        NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
        VARVE_URL: server.url,
        VARVE_TOKEN: await sign({ scope }),
      },
    },
  );
  expect(stderr).toBe('');
  return stdout;
}

test.for([
  ['checkout.ts', 'write:*/orders', '{"placed":"1"}', ORDER],
  [
    'billing.ts',
    'write:*/receipts',
    NO_FAILURES,
    pushEvent([{ json: ORDER }], { stream: 'orders', group: 'billing' }),
  ],
  ['import-orders.ts', 'write:*/orders', ''],
  ['delay.ts', 'write:*/follow-ups', ''],
  ['schedule.ts', 'write:*/chores', ''],
  ['worker.ts', 'read:*/orders', 'archived 1'],
  [
    'ledger/balances.ts',
    'read:*/accounts',
    NO_FAILURES,
    pushEvent([DEPOSIT], { stream: 'accounts', group: 'balances' }),
  ],
  ['ledger/rebuild.ts v2', 'read:*/accounts', '1'],
])('%s needs only %s', async ([command, scope, output, event]) => {
  expect(await runProgram(command, scope, event)).toContain(output);
  if (IS_FULL) await runProgram(command, scope, event);
});

test('a program fails with the scope of another stream', async () => {
  await expect(runProgram('delay.ts', 'write:*/orders')).rejects.toThrow('status: 403');
});

test('A20: a named publisher needs only write, also to resume after a restart', async () => {
  for (const offset of [0, 1])
    expect(await runProgram('till.ts', 'write:*/bills')).toBe(`offset ${offset}\n`);
});
