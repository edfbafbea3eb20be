/** The Java and Go clients, unmodified. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../bench/contenders/peer-process.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryPath } from '../../support/users.ts';
import { readAll, startBalanced } from './balanced.ts';
import { runJava } from './java-client.ts';

const start = () => startBalanced([{ data: temporaryPath('data') }]);

test('RS6 RS9: Java publishes large batches in every compression', async () => {
  const { port, servers } = await start();
  const codecs = ['NONE', 'GZIP', 'SNAPPY', 'LZ4', 'ZSTD'];
  expect(await runJava(['codecs', port])).toEqual(codecs.map((codec) => `${codec} 1000 0`));
  expect((await readAll(servers[0], 'LZ4'))[7]).toMatchObject({
    text: '7 '.repeat(400),
    headers: { number: 7 },
    properties: { message_id: '7' },
  });
  expect(servers[0].errors()).toBe('');
});

test('RS13: a Java group rebalances without a duplicate', async () => {
  const { port, servers } = await start();
  const [, result] = await runJava(['rebalance', port, 30_000]);
  expect(JSON.parse(result)).toEqual({ received: 30_000, duplicates: 0, skips: 0, members: 2 });
  expect(servers[0].errors()).toBe('');
});

test('RS4: a Java producer and consumer continue after a graceful restart', async () => {
  const port = await freePort();
  const options = { data: temporaryPath('data'), flags: [`--stream-port=${port}`] };
  let server = await startServerProcess(options);
  onTestFinished(() => server.end());
  const lines = await runJava(['restart', port], async (output) => {
    if (!output.includes('running')) return;
    await server.end('SIGTERM');
    server = await startServerProcess(options);
    await fetch(`${server.url}/v1/streams/s/messages`, { method: 'POST', body: 'first' });
  });
  expect(lines).toEqual(['running', 'first', 'second']);
});

test('RS9: Go publishes large batches in every compression', async () => {
  const { port, servers } = await start();
  const cwd = join(import.meta.dirname, 'go');
  const { stdout } = await promisify(execFile)('go', ['run', '.', String(port)], { cwd });
  expect(stdout.match(/^go-\S+ 400$/gm)).toHaveLength(5);
  expect(servers[0].errors()).toBe('');
});
