/** `varve delayed`, and the delayed messages that other commands show. */
import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

const DUE = `${new Date().getFullYear() + 2}-03-04T09:00:00.000Z`;
const DECLINING = { isTTY: true, isInputTTY: true, input: ['n\n'] };

async function withDelayed() {
  const { url, close } = await startServer();
  onTestFinished(close);
  const client = connect({ url });
  for (const destination of [client.stream('s'), client.queue('q')]) {
    await destination.declare();
    await destination.publish(Array(3).fill({ text: 'm', deliverAt: DUE }));
  }
  return {
    client,
    varve: (command, options) => runCli(command, { env: { VARVE_URL: url }, ...options }),
  };
}

/** `answer` returns a response in place of the service's, or nothing. */
function intercept(answer) {
  const { fetch } = globalThis;
  const spy = vi
    .spyOn(globalThis, 'fetch')
    .mockImplementation(async (url, init) => (await answer(`${url}`, init)) ?? fetch(url, init));
  onTestFinished(() => spy.mockRestore());
  return spy;
}

test('L24: descriptions, the status, questions and a copy show delayed messages', async () => {
  const { client, varve } = await withDelayed();

  for (const resource of ['streams ACTION s', 'queues ACTION q']) {
    const run = (action, options) => varve(resource.replace('ACTION', action), options);
    expect((await run('info')).out).toContain(
      `3, next due ${DUE} (without those that wait in an exchange)`,
    );
    expect((await run('purge', DECLINING)).err).toContain(
      '? 3 delayed messages will still arrive. [y/N]',
    );
    expect((await run('delete', DECLINING)).err).toContain(
      '? 3 delayed messages will be dropped too. [y/N]',
    );
  }
  expect((await varve('status')).out).toContain('1 queue; delayed messages: 6');
  expect((await varve('copy s t --create')).err).toContain(
    '3 delayed messages will still arrive in s',
  );
  expect((await varve('delayed cancel --queue q --all', DECLINING)).err).toContain(
    'of --queue q (3)? [y/N]',
  );
  expect(await client.delayed.count()).toBe(6);
});

test('L24: the deletion of an exchange names the messages that wait in it', async () => {
  const { client, varve } = await withDelayed();
  await client.exchange('e').declare({ type: 'fanout', delayed: true });
  await client.exchange('e').publish({ text: 'm', deliverAt: DUE });

  expect((await varve('delayed count --exchange e --all')).out).toBe('count  1');
  expect((await varve('exchanges delete e')).err).toContain(
    '1 delayed message will be dropped too',
  );
  expect(await varve('exchanges delete e --if-exists')).toMatchObject({ code: 0, err: '' });
});

test.for([
  [200, { count: 1_000, next_due: 1, has_more: true }, 'at least 1,000, next due unknown', 1_000],
  [200, { count: 0, has_more: true }, 'not counted', null],
  [403, { code: 'forbidden' }, 'not counted', null],
  [503, { code: 'unavailable' }, 'not counted', null],
])('L24: a look that gets %i %j says "%s"', async ([status, body, text, count]) => {
  const { varve } = await withDelayed();
  intercept((url) =>
    url.includes('/delayed-selection') ? Response.json(body, { status }) : undefined,
  );

  expect(await varve('queues info q')).toMatchObject({
    code: 0,
    out: expect.stringContaining(text),
  });
  expect(JSON.parse((await varve('status --check --json')).out).delayed).toEqual({
    count,
    complete: false,
  });
});

test('L23: an interrupted cancellation prints the command that continues it', async () => {
  const { client, varve } = await withDelayed();
  const signals = new EventEmitter();
  let requests = 0;
  const spy = intercept(() => {
    if (++requests === 2) signals.emit('SIGINT');
  });

  const { code, err } = await varve('delayed cancel --queue q --all', { signals });
  spy.mockRestore();
  const [, command, until] = /run: varve (delayed cancel --queue q --accepted-until (\S+))\n/.exec(
    err,
  );
  await expect.poll(() => Date.now()).toBeGreaterThan(Date.parse(until));
  const { held } = await client.queue('q').publish({ text: 'later', deliverAt: DUE });

  expect(code).toBe(1);
  expect((await varve(command)).out).toBe('3 cancelled, 0 already being delivered');
  expect(JSON.parse((await varve('delayed list --queue q --json')).out)).toMatchObject([
    { id: held[0].id },
  ]);
});

test('L21: a mistaken selection names its flags, and cancels nothing', async () => {
  const { client, varve } = await withDelayed();
  for (const [flags, advice] of [
    ['--all', 'exactly one of --stream, --queue'],
    ['--queue q', 'use either --all, or some of --accepted-from'],
    [`--queue q --all --due-from ${DUE}`, 'use either --all'],
    ['abc --queue q', 'either an id or a selection'],
    ['--queue q --due-from 2020-01-01', '--due-from: "2020-01-01" is missing a time zone'],
    ['--queue qq --all', 'did you mean "q"'],
  ])
    expect((await varve(`delayed cancel ${flags}`)).err).toContain(advice);
  expect(await client.delayed.count()).toBe(6);
});
