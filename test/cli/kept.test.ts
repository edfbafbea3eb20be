/** Commands that name only a source find and change its kept messages. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { diagnoseKept } from '../../lib/reports/kept.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';
import { publishUnroutable, withKeptJobs, withKeptLetters } from '../support/queues/kept-steps.ts';
import { scopedCli } from '../support/scoped-cli.ts';

async function serve() {
  const { url, close } = await startServer();
  onTestFinished(close);
  const env = { VARVE_URL: url };
  return {
    client: connect({ url, onWarning() {} }),
    varve: (command: string, options = {}) => runCli(command, { env, ...options }),
    /** Declines the command's question, and returns it. */
    questionOf: async (command: string) =>
      (await runCli(command, { env, isTTY: true, isInputTTY: true, input: ['n\n'] })).err,
  };
}

async function withKeptReminder(client) {
  await publishUnroutable(client);
  await expect
    .poll(async () => (await client.exchange('later').describe()).kept, { timeout: 20_000 })
    .toBeDefined();
}

test('DL27: a queue lists its kept messages, and changes them only with --dead', async () => {
  const { client, varve } = await serve();
  const jobs = await withKeptJobs(client);

  expect((await varve('queues dead jobs --key bob')).out).toMatch(
    /^OFFSET.*\n1 +unknown currency .* bob +order of bob +TypeError$/,
  );
  expect((await varve('queues errors jobs')).out).toMatch(/2 +TypeError/);
  expect((await varve('queues redrive jobs')).err).toContain('varve queues redrive jobs --dead');
  expect((await varve('queues discard jobs --error-type TypeError')).err).toContain('add --dead');
  expect((await varve('queues discard jobs --offsets 0')).out).toMatch(/discarded +0/);
  expect((await varve('queues discard jobs --dead --dry-run')).out).toContain('3 kept messages');
  expect((await varve('queues discard jobs --dead --offsets 0')).out).toMatch(/discarded +1/);
  expect((await varve('queues redrive jobs --dead')).out).toMatch(/redriven +2/);

  expect((await jobs.get({ max: 9 })).map((one) => one.text())).toEqual([
    'live',
    'order of bob',
    'order of cy',
  ]);
});

test('DL27: a purge leaves kept messages and says so, and the question of a deletion counts them', async () => {
  const { client, varve, questionOf } = await serve();
  const jobs = await withKeptJobs(client);
  await withKeptLetters(client, 'superStream');
  await withKeptReminder(client);

  expect(await questionOf('queues purge jobs')).toContain('3 kept messages will stay.');
  expect((await varve('queues purge jobs')).err).toContain('jobs still has 3 kept messages');
  expect(await jobs.describe()).toMatchObject({ depth: 0, kept: [{ messages: 3 }] });
  for (const [command, count] of [
    ['queues delete jobs', '3 kept messages'],
    ['super-streams delete orders', '6 kept messages'],
    ['streams delete orders-0', 'kept messages'],
    ['exchanges delete later', '1 kept message'],
  ])
    expect(await questionOf(command), command).toContain(`${count} will be erased too.`);
});

test('DL27: the commands of a group take its letters by their offsets in the stream', async () => {
  const { client, varve } = await serve();
  const [billing, shipping] = await withKeptLetters(client);
  await client.queue('again').declare();

  expect((await varve('groups dead orders shipping')).out).toMatch(
    /^OFFSET.*\n0 +kept .*\n1 +kept .*\n2 +kept [^\n]*$/,
  );
  const trace = await varve('trace orders --key bob');
  const [, redrive] = /To redrive it in shipping: varve (.*)/.exec(trace.out);
  expect(redrive).toBe('groups redrive orders shipping --offsets 1');
  expect((await varve(redrive)).out).toMatch(/redriven +1/);
  expect((await varve('groups discard orders shipping --offsets 0')).out).toMatch(/discarded +1/);
  expect((await varve('groups redrive orders shipping --to again')).out).toMatch(/redriven +1/);

  expect((await client.queue('again').get()).map(({ key }) => key)).toEqual(['cy']);
  expect(await shipping.describe()).toMatchObject({ ready: 1 });
  expect(await billing.describe()).toMatchObject({ ready: 0, kept: [{ messages: 3 }] });
});

test('DL27: an exchange lists its kept messages, and moves them to a queue', async () => {
  const { client, varve } = await serve();
  await withKeptReminder(client);
  await client.queue('again').declare();

  expect((await varve('exchanges dead later')).out).toMatch(/\n0 +unroutable .* reminder$/);
  expect((await varve('exchanges discard later --key bob')).out).toMatch(/discarded +0/);
  expect((await varve('exchanges redrive later --to again')).out).toMatch(/redriven +1/);
});

test('DL28: status counts kept messages at their source, and names the command that lists them', async () => {
  const { client, varve } = await serve();
  await withKeptJobs(client);
  await withKeptLetters(client);

  const { out } = await varve('status');

  expect(out).toMatch(/\njobs +queue +failing +1 +0 +0 +3 .*3 kept messages/);
  expect(out).toMatch(/\norders\/billing +group +failing .* 3 kept messages/);
  expect(out).toContain('varve queues dead jobs');
  expect(out).toContain('varve groups dead orders shipping');
  expect(out).not.toContain('varve.dead');
  expect((await varve('status --prefix jo')).out).toContain('3 kept messages');
});

test('DL28: a keeping queue without a limit is a serious problem from 1 GiB on', async () => {
  const { client } = await serve();
  await withKeptJobs(client);
  const keeping = client.queue('varve.dead.jobs');
  const owner = { kind: 'queue', name: 'jobs', commands: [] } as const;
  const toneAt = async (bytes: number) =>
    diagnoseKept({ ...(await keeping.describe()), retained_bytes: bytes }, owner)[0].tone;

  expect([await toneAt(2 ** 30 - 1), await toneAt(2 ** 30)]).toEqual(['warn', 'bad']);
  await keeping.update({ maxLengthBytes: '2GiB' });
  expect(await toneAt(2 ** 30)).toBe('warn');
});

test('DL20: an export omits keeping queues, applying it leaves them, and a copy takes no letters', async () => {
  const { client, varve } = await serve();
  const jobs = await withKeptJobs(client);
  await withKeptLetters(client);

  const { out } = await varve('export');
  expect(out).toContain('jobs');
  expect(out).not.toContain('varve.dead');
  expect(await varve('apply -f -', { input: [out] })).toMatchObject({ code: 0 });
  await client.stream('archive').declare();
  expect(await varve('copy orders archive')).toMatchObject({ code: 0 });

  expect(await jobs.describe()).toMatchObject({ kept: [{ messages: 3 }] });
  expect(await client.stream('archive').describe()).toMatchObject({ next: 3 });
});

test('DL21 DL25: a caller sees kept messages exactly when it may read their source', async () => {
  const { owner, run } = await scopedCli();
  await withKeptJobs(owner);
  await withKeptLetters(owner, 'superStream');

  for (const [source, command] of [
    ['jobs', 'queues dead jobs'],
    ['orders', 'groups dead orders billing --super-stream'],
  ]) {
    expect((await run(`read:*/${source}`, command)).out, command).toContain('order of bob');
    expect((await run(`read:*/${source}`, 'status')).out, command).toContain('kept message');
    const others = `write:*/* configure:*/* view:*/* read:*/other read:*/varve.*`;
    for (const denied of [command, 'status', 'queues get varve.dead.orders-0'])
      expect((await run(others, denied)).out, denied).not.toMatch(/order of|kept message/);
  }
});

test('DL25: a stream that only looks like a partition shares nothing with a super stream’s name', async () => {
  const { owner, run } = await scopedCli();
  const jobs = owner.queue('orders-0');
  await jobs.declare();
  await jobs.publish({ text: 'a' });
  const claim = await jobs.receive();
  await claim.nack(claim.messages, { terminal: true });

  expect((await run('read:*/orders', 'queues get varve.dead.orders-0')).err).toMatch(/read/);
});
