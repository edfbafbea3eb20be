/** Push delivery continues after a server is killed in the middle of calls. */

import { expect, onTestFinished, test } from 'vitest';
import { IS_FULL } from '../../support/full-run.ts';
import { endpoint } from '../../support/push/calls.ts';
import { expectPushUnderKills } from '../../support/push/push-under-kills.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('PU7: the messages of interrupted calls are delivered again', {
  timeout: 300_000,
}, async () => {
  using folder = temporaryFolder();
  await expectPushUnderKills({ data: folder.path }, IS_FULL ? 12 : 4);
});

test('PU16: kills during an outage cost no message its only attempt', {
  timeout: 300_000,
}, async () => {
  using folder = temporaryFolder();
  let server = await startServerProcess({ data: folder.path });
  onTestFinished(() => server.end());
  const call = async (method, path, value) => {
    const [headers, body] = [{ 'content-type': 'application/json' }, JSON.stringify(value)];
    expect((await fetch(`${server.url}/v1/queues/q${path}`, { method, headers, body })).ok).toBe(
      true,
    );
  };
  const processed = new Set();
  let [refusals, kills] = [12, 2];
  let restarted = Promise.resolve();
  const { url } = await endpoint((response, { body }) => {
    if (kills === 0) return response.end(void processed.add(String(body)));
    if (refusals-- !== 0) return response.writeHead(502).end();
    // The server dies while this call is open.
    restarted = restarted.then(async () => {
      await server.end('SIGKILL');
      [refusals, kills] = [1, kills - 1];
      server = await startServerProcess({ data: folder.path });
    });
  });
  await call('PUT', '', { delivery_limit: 0 });
  await call('POST', '/messages', {
    messages: Array.from({ length: 100 }, (_, at) => ({ text: `${at}` })),
  });
  await call('PUT', '/push', { url, timeout: '10s' });

  await expect.poll(() => processed.size, { timeout: 200_000 }).toBe(100);
  await restarted;
  await server.end();
});
