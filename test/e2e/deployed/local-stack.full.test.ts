/** `npm run local` as a user runs it, with the smoke test and the demo. */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { CreateFunctionCommand, InvokeCommand, LambdaClient } from '@aws-sdk/client-lambda';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { findStack, ownerOf } from '../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { endpoint } from '../../support/push/calls.ts';
import { runScript } from '../../support/run-script.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { deployForwarder, startImport } from './import-twice.ts';

const startLocal = (env) => runScript(['lib/cli/varve.ts', 'local', '--port', '0'], env);
const LISTENS = /listens on (\S+)\n/;
const publish = (url, body = 'a first message') =>
  fetch(`${url}/v1/streams/hello/messages?create=true`, { method: 'POST', body });

describe('the local stack', () => {
  const folder = temporaryFolder();
  let local: ReturnType<typeof runScript>;
  let url: string;
  const names = async (kind) => {
    const { items } = await (await fetch(`${url}/v1/${kind}`)).json();
    return items.map(({ name }) => name);
  };

  beforeAll(async () => {
    local = startLocal({ TMPDIR: folder.path, AWS_PROFILE: 'missing', AWS_SESSION_TOKEN: 'stale' });
    url = await local.printed(LISTENS);
    expect((await publish(url)).status).toBe(200);
  });
  afterAll(async () => {
    await local.interrupt();
    folder[Symbol.dispose]();
  });

  test.each([{ origin: 'https://page.example' }, { origin: 'null' }, { host: 'page.example' }])(
    'rejects a request with %j',
    async (headers) => {
      const sent = request(`${url}/v1/streams/foreign`, { method: 'PUT', headers }).end();
      const [response] = await once(sent, 'response');

      expect(await json(response)).toMatchObject({ status: 403, code: 'foreign_origin' });
      expect(await names('streams')).toEqual(['hello']);
    },
  );

  test("applies Lambda's request size limit", async () => {
    const response = await publish(url, 'x'.repeat(7_000_000));

    expect([response.status, await response.text()]).toEqual([
      413,
      expect.stringContaining('6 MB'),
    ]);
  });

  test('passes the smoke test', async () => {
    const { output } = await runScript(['lib/cli/varve.ts', 'smoke', url]).result;

    expect(output).toContain('7 passed, 0 failed, 0 skipped');
  });

  test('runs the demo, including retention by schedule', {
    timeout: 400_000,
  }, async () => {
    const demo = runScript(['test/demo/earthquakes.ts', '--url', url, '--count', '500']);

    expect(await demo.result).toEqual({
      code: 0,
      output: expect.stringContaining('50 messages expired'),
    });
    expect([await names('streams'), await names('exchanges')]).toEqual([['hello'], []]);
  });

  test('M9: two killed runs of an import store each order once, and push it to a function', async () => {
    const ids = Array.from({ length: 900 }, (_, id) => id);
    const sink = await endpoint();
    const orders = connect({ url }).stream('orders');
    await orders.declare();
    const group = orders.group('billing');
    await group.declare();
    const forwarder = await deployForwarder(await local.printed(/emulator {2}(\S+)/), sink.url);
    await group.push.set({ function: forwarder, batchSize: 100 });
    const stored = async () => (await orders.describe()).next;

    for (const count of [300, 600]) {
      const killed = startImport(url, 'orders', count);
      await expect.poll(stored, { timeout: 60_000 }).toBeGreaterThan(count - 300);
      expect(await killed.kill()).toBe('SIGKILL');
    }
    expect(await startImport(url, 'orders', ids.length).finish()).toBe(0);

    const pushed = () => sink.received.flatMap(({ body }) => JSON.parse(body).map(({ id }) => id));
    await expect.poll(() => new Set(pushed()), { timeout: 60_000 }).toEqual(new Set(ids));
    expect(await stored()).toBe(ids.length);
  });

  test('stops the emulator and deletes its files on Ctrl-C', async () => {
    const emulator = await local.printed(/emulator {2}(\S+)/);
    const files = () => readdirSync(folder.path).filter((name) => name.startsWith('varve'));
    expect(files()).toHaveLength(1);

    expect((await local.interrupt()).code).toBe(0);
    await expect(fetch(emulator)).rejects.toThrow('fetch failed');
    expect(files()).toEqual([]);
  });
});

test('with AWS_ENDPOINT_URL, only the run that created the stack removes it', async () => {
  const emulator = await startEmulator();
  onTestFinished(() => emulator.stop());
  const start = () => {
    const local = startLocal({ AWS_ENDPOINT_URL: emulator.url });
    onTestFinished(() => local.interrupt());
    return local;
  };
  const creator = start();
  const url = await creator.printed(LISTENS);
  const guest = start();
  await publish(await guest.printed(LISTENS));

  expect(await guest.interrupt()).toEqual({
    code: 0,
    output: expect.not.stringContaining('deploying'),
  });
  expect(await (await publish(url)).json()).toMatchObject({ start: 1 });
  expect((await creator.interrupt()).code).toBe(0);
  expect(await findStack(emulator.url)).toBeUndefined();
});

test('a function with its own NODE_OPTIONS gets them, and its output is still shown', async () => {
  let output = '';
  const emulator = await startEmulator({ onLog: (lines) => (output += lines) });
  onTestFinished(() => emulator.stop());
  using folder = temporaryFolder();
  writeFileSync(
    join(folder.path, 'index.js'),
    `exports.handler = async () => console.log('source maps:', process.sourceMapsEnabled);`,
  );
  execFileSync('python3', ['-m', 'zipfile', '-c', 'code.zip', 'index.js'], { cwd: folder.path });
  const lambda = new LambdaClient(ownerOf(emulator.url));
  await lambda.send(
    new CreateFunctionCommand({
      FunctionName: 'mapped',
      Runtime: 'nodejs24.x',
      Handler: 'index.handler',
      Role: 'arn:aws:iam::000000000000:role/mapped',
      Code: { ZipFile: readFileSync(join(folder.path, 'code.zip')) },
      Environment: { Variables: { NODE_OPTIONS: '--enable-source-maps' } },
    }),
  );

  await lambda.send(new InvokeCommand({ FunctionName: 'mapped' }));

  await expect.poll(() => output, { timeout: 10_000 }).toBe('[mapped] source maps: true\n');
});
