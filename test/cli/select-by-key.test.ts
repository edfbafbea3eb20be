/** The commands that take `--key`. */
import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

const SETTINGS = { backoff: { base: '1h', cap: '1h' }, ratePerKey: { messages: 100, burst: 100 } };
const KEYS = ['acme', 'acme', 'acme', 'beta'];

/** Every message has failed with `failure`. */
async function withFailed(kind: string, failure: object = {}) {
  const { url, close } = await startServer();
  onTestFinished(close);
  const client = connect({ url });
  const target = kind === 'queues' ? client.queue('q') : client.stream('s');
  await target.declare(kind === 'queues' ? SETTINGS : {});
  const source = kind === 'queues' ? target : client.stream('s').group('g');
  if (kind === 'groups') await source.declare(SETTINGS);
  await target.publish(KEYS.map((key) => ({ key, text: `job of ${key}` })));
  const path = `${url}/v1/${kind === 'queues' ? 'queues/q' : 'streams/s/groups/g'}`;
  const post = async (action: string, body: object) =>
    (await fetch(`${path}/${action}`, { method: 'POST', body: JSON.stringify(body) })).json();
  const { claim } = await post('receive', { max: 10 });
  await post('nack', { claim, reason: 'no answer', error_type: 'Timeout', ...failure });
  const run = (command: string, options = {}) =>
    runCli([...command.split(' '), '--url', url], options);
  const names = kind === 'queues' ? 'q' : 's g';
  return {
    run,
    varve: (action: string, options = {}) => run(`${kind} ${action} ${names}`, options),
    names,
  };
}

test.for(['queues', 'groups'])(
  'S36 S38: status points to the errors, and %s errors names the keys',
  async (kind) => {
    const { run, varve, names } = await withFailed(kind);

    const status = await run('status --check');
    expect(status.code).toBe(0);
    expect(status.out).toContain(
      `has 4 messages failing or postponed; for their errors and keys, run: varve ${kind} errors ${names} --waiting`,
    );
    expect((await varve('errors --waiting')).out).toMatch(
      /\n\nKeys with the most failures:\nCOUNT +KEY\n3 +"acme"\n1 +"beta"$/,
    );
    expect((await varve('errors --waiting --key beta')).out).toMatch(/\n1 +Timeout [^\n]+$/);
    expect(JSON.parse((await varve('errors --waiting --json')).out)).toMatchObject([
      { error_type: 'Timeout', count: 4 },
    ]);
    expect(JSON.parse((await varve('errors --waiting --keys --json')).out)).toEqual([
      { key: 'acme', count: 3 },
      { key: 'beta', count: 1 },
    ]);
  },
);

test.for(['queues', 'groups'])(
  'K20 K21 K22: %s retry and update say what happens to the pauses',
  async (kind) => {
    const { varve } = await withFailed(kind, { delay: '20h', pause_key: true });

    expect((await varve('retry --key acme')).out).toMatch(
      /^Made 3 waiting .* The key’s pause has ended\.$/,
    );
    expect((await varve('retry')).out).toMatch(
      /1 key stays paused, and its messages wait: "beta" until \S+Z\. To end a pause, repeat this command with --key KEY\.$/,
    );
    for (const flags of ['--dry-run', '--yes']) {
      const { err } = await varve(`update --rate-per-key 1/s ${flags}`);
      expect(err.match(/ends every pause, so 1 paused key/g), flags).toHaveLength(1);
    }
  },
);

test('DL17: groups dead, redrive and discard take a key', async () => {
  const { varve } = await withFailed('groups', { terminal: true });

  expect(JSON.parse((await varve('dead --key beta --json')).out)).toMatchObject([{ offset: 3 }]);
  expect((await varve('redrive --key Acme')).err).toContain('--key must equal the whole key');
  expect((await varve('redrive --key acme --json')).out).toBe('{"redriven":3}');
  expect((await varve('discard --key beta --json')).out).toBe('{"discarded":1}');
});

test('Q22 Q23: queues discard needs a selector, asks, and says what stays', async () => {
  const { varve } = await withFailed('queues');
  const terminal = { isTTY: true, isInputTTY: true, isOutputTTY: true, input: ['n\n'] };

  for (const command of [
    'discard',
    'discard --key=',
    'discard --key acme --key beta',
    'purge --key acme',
  ])
    expect((await varve(command)).code, command).toBe(2);
  const declined = await varve('discard --key acme', terminal);
  expect(declined.err).toContain('Discard 3 waiting messages of q with the key "acme"?');
  expect((await varve('discard --key acme --dry-run')).out).toMatch(
    /^This would discard 3 waiting/,
  );
  expect((await varve('discard --key acme')).out).toBe(
    'Discarded 3 waiting messages with the key "acme". Messages in flight return if they fail, delayed messages still arrive, and dead letters in other queues stay.',
  );
  expect((await varve('get --max 10 --from-offset 0')).out).toMatch(/^ +3 .* job of beta$/);
});

test('DL19: an interrupted redrive of a key says how many messages have moved', async () => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const client = connect({ url });
  await client.queue('failed').declare({});
  await client.queue('full').declare({ maxLength: 1, overflow: 'drop-head' });
  await client.queue('failed').publish(KEYS.map((key) => ({ key, text: 'job' })));
  const signals = new EventEmitter();

  const running = runCli(`queues redrive failed --key acme --to full --wait 5s --url ${url}`, {
    signals,
  });
  await expect.poll(async () => (await client.queue('full').describe()).depth).toBe(1);
  signals.emit('SIGINT');

  expect(await running).toMatchObject({
    code: 1,
    err: expect.stringMatching(/at least 1 redriven; run the command again.*interrupted/s),
  });
});

test('S34: a flag is not taken for the value of --key, unless it is joined to it', async () => {
  const { run } = await withFailed('queues');

  for (const flag of ['--key', '-k'])
    expect(await run(`queues discard q ${flag} --dry-run`)).toMatchObject({
      code: 2,
      err: expect.stringContaining('--key=VALUE'),
    });
  expect((await run('queues discard q --key=--x --dry-run')).out).toMatch(
    /^This would discard 0 waiting messages with the key "--x"/,
  );
});

test('Q24: get and trace say how to list the messages that wait for a retry', async () => {
  const { run, varve } = await withFailed('queues');

  expect(await varve('get')).toMatchObject({
    code: 0,
    out: '',
    err: expect.stringContaining('--from-offset 0'),
  });
  expect((await run('trace q --key acme')).err).toContain('varve queues get q');
  expect(await varve('get --key beta')).toMatchObject({
    out: expect.stringMatching(/^ +3 .* job of beta$/),
    err: '',
  });
});
