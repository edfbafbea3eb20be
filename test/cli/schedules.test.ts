/** `varve schedules`, and the client methods behind it, against a server. */
import { expect, test } from 'vitest';
import { definitionsJson } from '../../lib/cli/shared/definitions-file.ts';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

test('SC1: the command and the client manage schedules, and the server runs them', async ({
  onTestFinished,
}) => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const varve = async (command) =>
    (await runCli(`schedules ${command}`, { env: { VARVE_URL: url } })).out;
  const warnings = [];
  const client = connect({ url, onWarning: (text) => warnings.push(text) });
  await client.queue('q').declare();

  expect(await varve('set n {"a":1} --queue q --cron @daily --timezone Asia/Tokyo -H b=2')).toMatch(
    /next +\S+T15:00:00/,
  );
  expect((await client.schedule('n').describe()).message).toEqual({
    json: { a: 1 },
    headers: { b: '2' },
  });
  await varve('pause n');
  expect(await varve('list')).toMatch(/n +q +@daily Asia\/Tokyo +paused/);
  expect(await varve('resume n')).toMatch(/state +active/);

  await client
    .schedule('n')
    .set({ queue: 'q', at: new Date(Date.now() + 50), message: { text: 'a' } });
  await expect
    .poll(async () => (await client.queue('q').describe()).ready, { timeout: 5_000 })
    .toBe(1);
  expect(await varve('info n')).toMatch(/last.outcome +published/);
  await client
    .schedule('n')
    .set({ queue: 'q', at: '2020-01-01T00:00:00Z', message: { text: 'a' } });
  expect(warnings).toEqual([expect.stringContaining('nothing is published')]);
  await varve('delete n');
  expect(await varve('list --json')).toBe('[]');
});

test('SC2: the command keeps a pause, and prints each warning once', async ({ onTestFinished }) => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const varve = (...words) => runCli(words, { env: { VARVE_URL: url } });
  const set = () => varve('schedules', 'set', 'n', 'a', '--queue', 'q', '--cron', '0 9 ? * 2');
  await connect({ url }).queue('q').declare();
  await set();
  await varve('schedules', 'pause', 'n');

  const { out, err } = await set();

  expect(out).toMatch(/state +paused/);
  expect(err.trim().split('\n')).toEqual([
    expect.stringContaining('warning: cron "0 9 ? * 2" runs on TUE'),
    expect.stringContaining('warning: schedule "n" stays paused'),
  ]);
  const input = [
    Buffer.from('schedules: [{ name: n, queue: q, every: 1M, message: { text: a } }]'),
  ];
  for (const command of ['apply -f - --dry-run', 'apply -f -']) {
    const applied = await runCli(command, { env: { VARVE_URL: url }, input });
    expect(applied.err.trim().split('\n')).toEqual([
      expect.stringContaining('warning: schedules[0].every "1M"'),
      expect.stringContaining('warning: schedule "n" stays paused'),
    ]);
  }
});

const fromYaml = async (text) => JSON.parse(await definitionsJson(Buffer.from(text), 'a.yaml'));

test.for([
  ['cron: */5 * * * *', '*/5 * * * *'],
  ['cron: * * * * * # each minute', '* * * * *'],
  ['cron: @daily\r\n    name: n', '@daily'],
  ['{ cron: */5 9,17 * * MON#2, name: n }', '*/5 9,17 * * MON#2'],
  ['{ name: n, cron: @hourly }', '@hourly'],
  ['{ cron: 0 9 * * MON,WED, name: n }', '0 9 * * MON,WED'],
])('SC6: the YAML %j is refused with the quoted form', async ([entry, cron]) => {
  await expect(fromYaml(`schedules:\n  - ${entry}\n`)).rejects.toThrow(
    `quote it, as in cron: '${cron}'`,
  );
});

test('SC6: YAML takes a cron expression that needs no quotes, or an alias of one', async () => {
  const { schedules } = await fromYaml(
    "schedules:\n  - cron: &a 0,30 9 * * MON#2\n  - cron: *a\n  - { cron: '0,30 9 * * MON#2' }",
  );
  expect(schedules).toEqual(Array(3).fill({ cron: '0,30 9 * * MON#2' }));
});
