/** `varve queues retry`, `varve groups retry` and `errors --waiting`. */
import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

const SETTINGS = { backoff: { base: '1h', cap: '1h' }, maxAttempts: 2 };

async function withWaitingMessages(kind: string) {
  const { url, close } = await startServer();
  onTestFinished(close);
  const client = connect({ url });
  const target = kind === 'queues' ? client.queue('q') : client.stream('s');
  await target.declare(kind === 'queues' ? SETTINGS : {});
  if (kind === 'groups') await client.stream('s').group('g').declare(SETTINGS);
  await target.publish([{ text: 'a' }, { text: 'b' }]);
  const path = `${url}/v1/${kind === 'queues' ? 'queues/q' : 'streams/s/groups/g'}`;
  const post = async (action: string, body: object) => {
    const headers = { 'content-type': 'application/json' };
    return (
      await fetch(`${path}/${action}`, { method: 'POST', headers, body: JSON.stringify(body) })
    ).json();
  };
  const { claim } = await post('receive', {});
  await post('nack', { claim, reason: 'no answer', error_type: 'Timeout' });
  const names = kind === 'queues' ? 'q' : 's g';
  return (action: string, options = {}) =>
    runCli(`${kind} ${action} ${names} --url ${url}`, options);
}

test.for(['queues', 'groups'])(
  'S30 S31: %s lists, previews and retries the waiting messages',
  async (kind) => {
    const varve = await withWaitingMessages(kind);
    const risk = '2 are on their last attempt, and after another failure would be dead.';

    expect((await varve('errors --waiting')).out).toMatch(
      /^COUNT +ERROR_TYPE +NEXT_DUE +EXAMPLE\n2 +Timeout +\d{4}-\S+Z +Timeout: no answer$/,
    );
    expect((await varve('errors')).err).toContain('--waiting');
    expect((await varve('retry --dry-run')).out).toBe(
      `This would make 2 waiting messages due now. ${risk}`,
    );
    expect((await varve('retry --error-type Typo')).err).toContain('the types are "Timeout"');
    expect((await varve('retry --error-type Timeout')).out).toBe(
      `Made 2 waiting messages due now. ${risk}`,
    );
    expect(JSON.parse((await varve('retry --json')).out)).toEqual({
      retried: 0,
      last_attempt: 0,
    });
    // They are due now, but have not succeeded yet.
    expect((await varve('errors --waiting')).out).toContain('Timeout');
  },
);

test('S30: an interrupted command sends no further request', async () => {
  const varve = await withWaitingMessages('queues');
  const signals = Object.assign(new EventEmitter(), { on: (_name, listener) => listener() });

  expect(await varve('retry', { signals })).toMatchObject({
    code: 1,
    err: expect.stringContaining('interrupted'),
  });

  expect((await varve('retry --dry-run')).out).toContain('2 waiting messages');
});

test('K21: a redrive says that the key of its messages stays paused', async () => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const queue = connect({ url }).queue('q');
  await queue.declare({ fairness: 'key' });
  await queue.publish(['acme', 'acme', 'beta'].map((key) => ({ key, text: 'job' })));
  const claim = await queue.receive({ max: 3 });
  const [paused, ...others] = claim.messages;
  await claim.nack([paused], { delay: '1h', pauseKey: true });
  await claim.nack(others, { terminal: true });
  const redrive = (key: string) =>
    runCli(`queues redrive q --dead --key ${key} --yes --url ${url}`);

  expect((await redrive('beta')).err).not.toContain('paused');
  expect((await redrive('acme')).err).toContain('in q, 1 key stays paused');
});
