/** What the commands say about dead letters that lead nowhere. */
import { expect, onTestFinished, test } from 'vitest';
import { startServer } from '../../lib/cli/start-server.ts';
import { connect } from '../../lib/client/connect.ts';
import { runCli } from '../support/cli.ts';

async function start() {
  const { url, close } = await startServer();
  onTestFinished(close);
  const varve = (command, input = []) => runCli(command, { env: { VARVE_URL: url }, input });
  await varve('queues create failed');
  return { varve, client: connect({ url, onWarning() {} }) };
}

test('DL2: each command prints the warning once, in its own terms', async () => {
  const { varve } = await start();
  await varve('streams create log');
  const flags = 'set --dead-letter-queue to "failed" instead';
  const file = JSON.stringify({ queues: [{ name: 'q', dead_letter_exchange: 'failed' }] });

  for (const [command, fix] of [
    ['queues create mail --dead-letter-exchange failed', flags],
    ['queues update mail --dead-letter-exchange failed', flags],
    ['groups create log g --dead-letter-exchange failed', flags],
    ['groups update log g --dead-letter-exchange failed', flags],
    ['policies set p ^x dead-letter-exchange=failed', 'set dead-letter-exchange to ""'],
    ['apply -f - --dry-run', 'set dead_letter_queue to "failed"'],
    ['apply -f -', 'set dead_letter_queue to "failed"'],
  ]) {
    const { code, err } = await varve(command, [Buffer.from(file)]);
    expect([code, err.trim().split('\n')], command).toEqual([0, [expect.stringContaining(fix)]]);
  }
  const { err } = await varve('queues create odd --dead-letter-exchange dead_letter_exchange');
  expect(err).toContain('--dead-letter-exchange "dead_letter_exchange" names no exchange');
});

test('DL2: status reports a queue that dropped a job, but not one that limits its length', async () => {
  const { varve, client } = await start();
  const [mail, latest] = [client.queue('mail'), client.queue('latest')];
  await mail.declare({ maxLength: 0, deadLetterExchange: 'failed' });
  await latest.declare({ maxLength: 0 });
  for (const queue of [mail, latest]) await queue.publish({ text: 'a' });

  const { code, out } = await varve('status --check');
  expect(code).toBe(0);
  expect(out).toMatch(/^mail +queue +waiting .* dropped dead messages$/m);
  expect(out).toMatch(/^latest +queue +healthy/m);
  expect(out).toMatch(/^mail dropped .*led to no queue.*set --dead-letter-queue to its name/m);
  expect(JSON.parse((await varve('status --json')).out).work[0]).toMatchObject({
    problems: ['dropped dead messages'],
    advice: [expect.stringContaining('led to no queue')],
  });
});

test.for([
  [undefined, /own routing key, which is "mail" .*set --dead-letter-routing-key to/],
  ['faild', /with the routing key "faild"/],
])('DL2: status names the key that found no route, with the setting %s', async ([key, advice]) => {
  const { varve, client } = await start();
  const exchange = client.exchange('dlx');
  await exchange.declare({ type: 'direct' });
  await exchange.bind({ destination: 'failed', destinationType: 'queue', routingKey: 'failed' });
  const mail = client.queue('mail');
  await mail.declare({ maxLength: 0, deadLetterExchange: 'dlx', deadLetterRoutingKey: key });
  await mail.publish({ text: 'a' });

  expect((await varve('status')).out).toMatch(advice);
});

test('IN20: a description lists no warnings, except as JSON', async () => {
  const { varve } = await start();

  for (const command of [
    'schedules set tick a --queue failed --every 1M',
    'queues create mail --dead-letter-exchange failed',
    'queues update mail --dead-letter-exchange failed',
    'policies set p ^x dead-letter-exchange=failed',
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
