/** `varve status` on a folder with a damaged row, and with MQTT clients. */
import { DatabaseSync } from 'node:sqlite';
import { connectAsync } from 'mqtt';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';
import { startServerProcess } from '../support/server-process.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

test('MT26 MT28: kept publishes and groups have their rows', async () => {
  using folder = temporaryFolder();
  const server = await startServerProcess({ data: folder.path, flags: ['--mqtt-port=0'] });
  await using _ = { [Symbol.asyncDispose]: () => server.end() };
  const device = await connectAsync(server.mqttUrl, { clientId: 'd', reconnectPeriod: 10 });
  onTestFinished(() => device.end(true));
  await device.on('error', () => {}).publishAsync('photo', Buffer.alloc(1_200_000), { qos: 1 });
  await device.subscribeAsync('$share/g/t');

  const { code, out } = await runCli('status --check', { env: { VARVE_URL: server.url } });
  expect(out).toMatch(/mqtt.default +exchange +failing.*\nmqtt-share.g\/t +MQTT group +healthy/);
  expect(out).toContain('varve exchanges dead mqtt.default');
  expect(code).toBe(0);
  const dead = await runCli('exchanges dead mqtt.default', { env: { VARVE_URL: server.url } });
  expect(dead.out).toMatch(/\n0 .* exceeds the limit/);
});

test.each(['settings', 'state'])(
  'S20: a queue with damaged %s is named, and delays no other',
  async (column) => {
    const folder = temporaryFolder();
    onTestFinished(() => folder[Symbol.dispose]());
    const { url, close } = await startServer({ data: folder.path });
    onTestFinished(close);
    const [bad, good] = ['bad', 'good'].map((name) => connect({ url }).queue(name));
    for (const queue of [bad, good]) await queue.declare({ messageTtl: '1h' });
    await bad.publish({ text: 'a', delayMs: 500 });
    using database = new DatabaseSync(`${folder.path}/varve.db`, { timeout: 10_000 });
    database.exec(
      `UPDATE consumer_group SET ${column} = '{' WHERE stream = (SELECT no FROM stream WHERE name = 'bad')`,
    );
    await good.publish({ text: 'a', delayMs: 500 });

    await expect.poll(() => good.describe(), { timeout: 20_000 }).toMatchObject({ depth: 1 });
    expect((await runCli('status', { env: { VARVE_URL: url } })).out).toMatch(
      /bad +queue +stuck.*stored data is damaged\ngood +queue/,
    );
  },
);
