/** Runs the packed client against a real server, under runtimes from their makers' npm packages. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { VERSION } from '../../../lib/core/version.ts';
import { freePort } from '../../../scripts/local/emulator.ts';
import { ROOT } from '../../../scripts/local/tools.ts';
import { range } from '../../support/read/read-steps.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const RUNTIMES = { workerd: '1.20270101.1', deno: '2.9.10', bun: '1.5.0', jest: '30.5.2' };

const EXPECTED = {
  read: range(0, 100),
  restart: 'started',
  worked: ['after the restart'],
  broken: 'possible',
};

let project: string;
const at = (...names) => join(project, ...names);

async function run(command, args, cwd = project) {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(?:npm_(?!config_registry)|NODE$|NODE_ENV|VARVE_|AWS_)/.test(name),
  );
  const env = {
    ...Object.fromEntries(inherited),
    PATH: [at('node_modules/.bin'), process.env.PATH].join(delimiter),
    DENO_DIR: at('deno-cache'),
    DENO_NO_UPDATE_CHECK: '1',
    DO_NOT_TRACK: '1',
  };
  return await promisify(execFile)(command, args, { cwd, env });
}

/** A server, and a control address that stops and starts it. Any other request there loses its connection. */
async function startService() {
  const folder = temporaryFolder();
  let server = await startServerProcess({ data: folder.path });
  const control = createServer(async (request, response) => {
    if (request.url === '/stop') {
      await server.end();
      response.end('stopped');
    } else if (request.url === '/start') {
      server = await startServerProcess({ data: folder.path, port: server.port });
      response.end('started');
    } else request.resume().on('end', () => response.destroy());
  });
  await once(control.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(async () => {
    control.close().closeAllConnections();
    await server.end();
    folder[Symbol.dispose]();
  });
  return { url: server.url, control: `http://127.0.0.1:${control.address().port}` };
}

/** Serves the module, and returns its URL. */
async function startWorker(contents) {
  const stdin = { contents, resolveDir: project };
  await build({ stdin, bundle: true, format: 'esm', outfile: at('worker.js') });
  const address = `127.0.0.1:${await freePort()}`;
  writeFileSync(
    at('config.capnp'),
    `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [
        (name = "main", worker = (modules = [(name = "worker", esModule = embed "worker.js")], compatibilityDate = "2026-12-01")),
        (name = "internet", network = (allow = ["127.0.0.1/32"])),
      ],
      sockets = [(name = "http", address = "${address}", http = (), service = "main")],
    );`,
  );
  const args = ['serve', 'config.capnp', '--control-fd=3'];
  const stdio = ['ignore', 'inherit', 'inherit', 'pipe'];
  const child = spawn(at('node_modules/.bin/workerd'), args, { cwd: project, stdio });
  const exited = once(child, 'exit');
  onTestFinished(() => child.kill('SIGKILL') && exited);
  await Promise.race([once(child.stdio[3], 'data'), exited]);
  return `http://${address}`;
}

describe('the packed client', () => {
  beforeAll(async () => {
    const folder = temporaryFolder();
    project = folder.path;
    await run('npm', ['pack', '--silent', '--pack-destination', project], ROOT);
    const guide = readFileSync(join(ROOT, 'docs/reference/client-rules.md'), 'utf8');
    const manifest = {
      ...JSON.parse(/### Jest.*?```json(.*?)```/s.exec(guide)[1]),
      dependencies: { ...RUNTIMES, varve: `file:varve-${VERSION}.tgz` },
      allowScripts: { workerd: true, deno: true, bun: true },
    };
    writeFileSync(at('package.json'), JSON.stringify(manifest));
    await run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline']);
    copyFileSync(join(import.meta.dirname, 'scenario.mjs'), at('scenario.mjs'));
    return () => folder[Symbol.dispose]();
  });

  test.for([
    ['deno', 'run', '--allow-net=127.0.0.1', '--allow-env'],
    ['bun', 'run'],
  ])('P7: publishes, reads and survives a restart under %s', async ([command, ...args]) => {
    writeFileSync(
      at('main.mjs'),
      `import { connect } from 'varve/client';
      import { runScenario } from './scenario.mjs';
      console.log(JSON.stringify(await runScenario(connect, ${JSON.stringify(await startService())})));`,
    );

    const { stdout } = await run(command, [...args, 'main.mjs']);

    expect(JSON.parse(stdout)).toEqual(EXPECTED);
  });

  test.for([
    ['mjs', (names, entry) => `import { ${names} } from '${entry}';`],
    ['cjs', (names, entry) => `const { ${names} } = require('${entry}');`],
  ])('P7: does the same in a .%s test of Jest, set up as in the guide', async ([type, load]) => {
    writeFileSync(
      at(`${type}.test.${type}`),
      `${load('connect', 'varve/client')}
      ${load('startServer', 'varve/server')}
      ${load('pushEvent', 'varve/testing')}
      ${load('runScenario', './scenario.mjs')}
      test('scenario', async () => {
        expect(await runScenario(connect, ${JSON.stringify(await startService())})).toEqual(${JSON.stringify(EXPECTED)});
      }, 60_000);
      test('helpers', async () => {
        const server = await startServer();
        const stream = connect({ url: server.url }).stream('s');
        const published = await stream.publish({ body: Buffer.from('a') }, { create: true }).finally(server.close);
        expect([published.stored, pushEvent({ text: 'a' }).Records[0].body]).toEqual([1, 'a']);
      }, 60_000);`,
    );

    const { stderr } = await run('npm', ['test', '--', `${type}.test`]);

    expect(stderr).toMatch(/Tests: +2 passed, 2 total/);
  });

  test('P7: does the same under workerd, where only a named publish is retried', async () => {
    const options = { ...(await startService()), restartOptions: { publisher: 'p', firstId: 1 } };
    const worker = await startWorker(
      `import { connect } from 'varve/client';
      import { runScenario } from './scenario.mjs';
      export default { fetch: async () => Response.json(await runScenario(connect, ${JSON.stringify(options)})) };`,
    );

    expect(await (await fetch(worker)).json()).toEqual(EXPECTED);
  });

  test.for(['raw', 'batch', 'sqs'])('LR16: takes %s calls under workerd', async (format) => {
    const secret = `whsec_${btoa('k'.repeat(32))}`;
    const worker = await startWorker(
      `import { connect } from 'varve/client';
      const handle = (job) => { if (job.json().isBad) throw new RangeError(job.key); };
      export default { fetch: connect().stream('s').webhook(handle, { secret: '${secret}', onFailure() {} }) };`,
    );
    const stream = connect({ url: (await startService()).url }).stream('s');
    await stream.publish([{ json: {} }, { json: { isBad: true }, key: 'k' }], { create: true });
    const group = stream.group('g');
    await group.declare({ maxAttempts: 1 });
    await group.push.set({ url: worker, format, secrets: [secret] });

    await expect
      .poll(() => group.errors(), { timeout: 30_000 })
      .toMatchObject({ items: [{ error_type: 'RangeError', reason: 'k', count: 1 }] });
    expect((await fetch(worker, { method: 'POST', body: '{}' })).status).toBe(401);
  });

  test.for([
    ['no token', 'undefined'],
    ['a token function', "async () => (await scheduler.wait(50), 't')"],
  ])('P13: is shared by the requests of a Worker, with %s', async ([, token]) => {
    const { url } = await startService();
    const stream = connect({ url }).stream('s');
    await stream.declare();
    const worker = await startWorker(
      `import { connect } from 'varve/client';
      const stream = connect({ url: '${url}', token: ${token} }).stream('s');
      export default { fetch: async () => Response.json(await stream.publish({ text: 'a' })) };`,
    );
    const statuses = [];

    await Promise.all(
      range(0, 20).map(async () => {
        for (const _ of range(0, 10)) statuses.push((await fetch(worker)).status);
      }),
    );

    expect(statuses).toEqual(Array(200).fill(200));
    expect(await stream.describe()).toMatchObject({ messages: 200 });
  });
});
