/** Where the commands and the client put the warnings and advice of a response. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

async function start() {
  const { url, close } = await startServer();
  onTestFinished(close);
  const varve = (command, input = []) => runCli(command, { env: { VARVE_URL: url }, input });
  await varve('queues create failed');
  return { varve, client: connect({ url }) };
}

test('IN20: a description lists no warnings, except as JSON', async () => {
  const { varve } = await start();

  for (const command of [
    'schedules set tick a --queue failed --every 1M',
    'queues create mail --message-ttl 6m',
    'queues update mail --message-ttl 7m',
    'policies set p ^x max-age=6m',
  ]) {
    const { out, err } = await varve(command);
    expect([out.includes('warnings'), err.includes('warning: ')], command).toEqual([false, true]);
  }
  const { out } = await varve('schedules set tick a --queue failed --every 1M --json');
  expect(JSON.parse(out).warnings).toHaveLength(1);
});

test('Q1: status shows a group with dead messages as failing, and errors advise the client', async () => {
  const { varve, client } = await start();
  await varve('queues create mail --max-attempts 3 --dead-letter-queue failed');
  await client.queue('mail').declare({ maxAttempts: 3, deadLetterQueue: 'failed' });
  await expect(client.queue('mail').declare({ maxAttempts: 4 })).rejects.toThrow(
    /with update\(\)$/,
  );
  const log = client.stream('with PATCH');
  await expect(log.publish({ text: 'a' })).rejects.toThrow(
    'stream "with PATCH" does not exist; create it with declare(), or publish with { create: true }',
  );
  await log.publish({ text: 'a' }, { create: true });
  await log.group('g').declare({ maxAttempts: 1 });
  await log.group('g').work(() => Promise.reject(new Error('no')), { stopWhenIdle: true });

  expect((await varve('status')).out).toMatch(/group +failing .*1 dead message$/m);
  const [row] = JSON.parse((await varve('status --json')).out).work;
  expect(row).toMatchObject({ state: 'waiting', failing: true });
});
