/** One tenant's outage through the built functions, beside a pushed queue and a group with workers. */
import { expect, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import {
  expectOutage,
  loadHandler,
  startOutage,
  startWorkers,
} from '../../support/tenant-outage.ts';
import { deployWithPush, TARGET } from './pushing-stage.ts';

test('K16: the retries of 199 tenants pass those of one that is down, through a kill of the runner and the workers', {
  timeout: 1_500_000,
}, async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  const outage = await startOutage();
  const handler = await loadHandler(folder.path, outage.url);
  const stage = await deployWithPush(store, folder.path, handler);
  const url = await stage.coldUrl();
  const client = connect({ url });
  let restartWorkers = null;

  await expectOutage(client, outage, {
    async start() {
      restartWorkers = startWorkers(folder.path, {
        varve: await stage.coldUrl(),
        partner: outage.url,
      });
      await client.queue('sync').push.set({ function: TARGET });
    },
    kill() {
      expect(stage.killRunners()).toBeGreaterThan(0);
      restartWorkers();
    },
  });
  await stage.endSchedule();
});
