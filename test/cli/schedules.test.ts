/** `varve schedules`, and the client methods behind it, against a server. */
import { expect, test } from 'vitest';
import { startServer } from '../../lib/cli/start-server.ts';
import { connect } from '../../lib/client/connect.ts';
import { runCli } from '../support/cli.ts';

test('SC1: the command and the client manage schedules, and the server runs them', {
  tags: 'slow',
}, async ({ onTestFinished }) => {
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
