/** One tenant's outage on a folder, beside a pushed queue and a group with workers. */
import { join } from 'node:path';
import { onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { endpoint, sendJson } from '../../support/push/calls.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import {
  expectOutage,
  loadHandler,
  startOutage,
  startWorkers,
} from '../../support/tenant-outage.ts';

test('K16: the retries of 199 tenants pass those of one that is down, through a kill of the server', {
  timeout: 1_500_000,
}, async () => {
  using folder = temporaryFolder();
  const data = join(folder.path, 'data');
  let server = await startServerProcess({ data });
  onTestFinished(() => server.end());
  const outage = await startOutage();
  const handler = await loadHandler(folder.path, outage.url);
  const target = await endpoint(async (response, { body }) =>
    sendJson(response, await handler(JSON.parse(body))),
  );
  const client = connect({ url: server.url });

  await expectOutage(client, outage, {
    async start() {
      startWorkers(folder.path, { varve: server.url, partner: outage.url });
      await client.queue('sync').push.set({ url: target.url, format: 'sqs' });
    },
    async kill() {
      await server.end('SIGKILL');
      server = await startServerProcess({ data, port: server.port });
    },
  });
  await server.end();
});
