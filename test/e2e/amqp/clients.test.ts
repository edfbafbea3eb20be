import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { bodies, codeOf, consume, numbers, openChannel, send, until } from '../../amqp/broker.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const run = promisify(execFile);
const folder = temporaryFolder();
const path = (name) => join(folder.path, name);
const python = path('venv/bin/python');
const against = ({ amqpUrl }) => ({
  cwd: import.meta.dirname,
  env: { ...process.env, AMQP_URL: amqpUrl, PYTHONDONTWRITEBYTECODE: '1' },
});
const outputOf = async (script, server) =>
  JSON.parse((await run(python, [script], against(server))).stdout);

async function start(name, flags = [], logged = /^$/) {
  const server = await startServerProcess({ data: path(name), flags: ['--amqp-port=0', ...flags] });
  onTestFinished(async () => {
    await server.end('SIGTERM');
    expect(server.errors().replace(/.*"messages_dead".*\n/g, '')).toMatch(logged);
  });
  return server;
}

beforeAll(async () => {
  await run('python3', ['-m', 'venv', path('venv')]);
  await run(python, [
    '-m',
    'pip',
    'install',
    '--no-deps',
    '--no-compile',
    '-r',
    join(import.meta.dirname, 'requirements.txt'),
  ]);
}, 180_000);
afterAll(() => folder[Symbol.dispose]());

test('pika runs the six tutorial patterns', async () => {
  expect(await outputOf('tutorials.py', await start('pika'))).toEqual({
    hello: ['world'],
    'worker 1': ['a'],
    'worker 2': ['b'],
    'fanout 1': ['news'],
    'fanout 2': ['news'],
    'direct error': ['error'],
    'topic *.disk': ['us.disk'],
    'topic eu.#': ['eu.se.cpu'],
    rpc: ['id:49'],
  });
});

test('Celery runs tasks with retries, countdowns, results and remote control', async () => {
  const server = await start('celery');
  const worker = spawn(
    python,
    ['-m', 'celery', '-A', 'tasks', 'worker', '--concurrency=1', '--hostname=w@test'],
    { ...against(server), stdio: 'ignore' },
  );
  const exited = once(worker, 'exit');
  try {
    expect(await outputOf('tasks.py', server)).toEqual({
      sum: 3,
      countdown: 7,
      retries: 2,
      ping: [{ 'w@test': { ok: 'pong' } }],
    });
  } finally {
    worker.kill();
    await exited;
  }
  const ch = await openChannel(server.amqpUrl);
  await until(async () => expect((await ch.checkQueue('celery')).messageCount).toBe(3));
});

test('AM7 AM10: SIGKILL loses no confirmed message, and deliveries return at startup', async () => {
  const server = await start('kill');
  const ch = await openChannel(server.amqpUrl);
  await ch.assertQueue('mine', { exclusive: true });
  await ch.assertQueue('q');
  await ch.prefetch(10);
  await send(ch, 'q', numbers(10));
  await (await consume(ch, 'q')).take(10);
  let [sent, confirmed] = [10, 10];
  await Promise.allSettled(
    numbers(256).map(async () => {
      while ((await send(ch, 'q', [String(sent++)]))[0])
        if (++confirmed === 5_000) void server.end();
    }),
  );
  await server.ended();

  const after = await openChannel((await start('kill')).amqpUrl);
  expect((await after.checkQueue('q')).consumerCount).toBe(0);
  const messages = await (await consume(after, 'q')).take(confirmed);
  expect(bodies(messages)).toEqual(numbers(confirmed));
  expect(bodies(messages.filter(({ fields }) => fields.redelivered))).toEqual(numbers(10));
  expect(await codeOf(after, () => after.checkQueue('mine'))).toBe(404);
});

test('AM1: the listener uses the TLS certificate, and reports a port in use', async () => {
  const [cert, key] = [path('cert.pem'), path('key.pem')];
  await run('openssl', [
    ...'req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1'.split(
      ' ',
    ),
    '-out',
    cert,
    '-keyout',
    key,
  ]);
  const refusal = /^.*"event":"amqp_connections_refused","reason":"tls".*\n$/;
  const { amqpUrl } = await start('tls', ['--tls-cert', cert, '--tls-key', key], refusal);
  await expect(openChannel(amqpUrl.replace('amqps', 'amqp'))).rejects.toThrow();
  expect(await send(await openChannel(amqpUrl, { ca: readFileSync(cert) }), 'q', 'a')).toEqual([
    true,
  ]);
  await expect(start('second', ['--amqp-port', new URL(amqpUrl).port])).rejects.toThrow(
    'choose another with --amqp-port',
  );
});
