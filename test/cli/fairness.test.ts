/** Fair delivery through the commands and the client. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { diagnose, stateOf } from '../../lib/reports/diagnosis.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

test('K1 K8 K9: the commands set fairness, and status names the busiest keys as text', async () => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const client = connect({ url });
  const cli = (line) => runCli(line, { env: { VARVE_URL: url } });
  await cli('queues create jobs --max-in-flight-per-key 2');
  await cli('streams create orders');
  await cli('groups create orders billing --fairness key --max-in-flight-per-key 1');
  const group = client.stream('orders').group('billing');
  const flood = Array.from({ length: 30 }, () => ({ key: 'big\u009b2J', text: 'a' }));
  await client.queue('jobs').publish([...flood, { text: 'a' }]);
  await client.queue('jobs').receive({ max: 10 });
  const keys = Array.from({ length: 600 }, (_, at) => ({ key: `k${at >> 1}`, text: 'a' }));
  await client.stream('orders').publish(keys);
  await group.receive({ max: 130 });

  const { code, out } = await cli('status --check');

  expect(out).toMatch(/^jobs +"big\\u009b2J" +28 +2$/m);
  expect(out).toMatch(/^jobs +\(no key\) +0 +1$/m);
  expect(out).toMatch(/^orders\/billing +"k\d+" /m);
  expect((await group.describe()).top_keys).toEqual((await group.info()).top_keys);
  expect(out).toMatch(/^orders.billing +group +waiting .* more keys wait than can take turns/m);
  expect(code).toBe(0);
});

test.each(['queues COMMAND jobs', 'groups COMMAND orders billing'])(
  'K10: the flags of "%s" each change their part of the rate',
  async (words) => {
    const { url, close } = await startServer();
    onTestFinished(close);
    const client = connect({ url });
    const cli = (command, flags) =>
      runCli(`${words.replace('COMMAND', command)} ${flags}`, { env: { VARVE_URL: url } });
    await client.stream('orders').declare();
    const owner = words.startsWith('q')
      ? client.queue('jobs')
      : client.stream('orders').group('billing');
    const rate = async () => (await owner.describe()).settings.rate_per_key;

    expect((await cli('create', '--burst-per-key 5')).err).toContain('--rate-per-key 2/s');
    await cli('create', '--rate-per-key 100/1m');
    await cli('update', '--burst-per-key 5');
    expect(await rate()).toEqual({ messages: 100, per: '1m', burst: 5 });
    await cli('update', '--rate-per-key 2/s');
    expect(await rate()).toEqual({ messages: 2, per: '1s', burst: 5 });
    await cli('update', '--set rate_per_key=null');
    expect((await rate()) ?? null).toBeNull();
  },
);

test('K12: status says when a paused key goes on, and finds the queue healthy', async () => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const queue = connect({ url }).queue('jobs');
  await queue.declare({ ratePerKey: { messages: 1, per: '1m' } });
  await queue.publish(Array(3).fill({ key: 'acme', text: 'a' }));
  const claim = await queue.receive({ member: 'm' });
  await claim.nack(claim.messages, { delay: '1h', pauseKey: true });
  const [{ ready_at: readyMs }] = (await queue.describe()).top_keys;

  const { code, out } = await runCli('status --check', { env: { VARVE_URL: url } });

  expect(readyMs - Date.now()).toBeGreaterThan(3_000_000);
  expect(out).toContain(`"acme" waits longest, until ${new Date(readyMs).toISOString()}`);
  expect(out).toMatch(/^jobs +"acme" +2 +0 +\d{4}-/m);
  expect(out).toMatch(/^jobs +queue +healthy /m);
  expect(code).toBe(0);
});

test.each([
  [{ ready_at: 1 }, 'waiting'],
  [{}, 'stuck'],
])(
  'K12: an hour without progress, with a paused key and one that has %j, is called %s',
  (time, state) => {
    const hourMs = 3_600_000;
    const vitals = { dead: 0, unfinished: 9, members: 1, oldestMs: hourMs, stalledMs: hourMs };
    const paused = { key: 'paused', waiting: 4, inflight: 0, ready_at: 1 };
    const ratedKeys = [paused, { key: 'acme', waiting: 5, inflight: 0, ...time }];

    expect(stateOf(diagnose({ ...vitals, ratedKeys }))).toBe(state);
  },
);

test('K13: the advice at a ceiling of the rate names the ceilings', () => {
  const vitals = { dead: 0, unfinished: 9, members: 1, oldestMs: 0, isAtKeyLimit: true };

  expect(diagnose({ ...vitals, ratedKeys: [] })[0].advice).toMatch(
    /rate_per_key.*1,024.*128.*4,096/,
  );
});
