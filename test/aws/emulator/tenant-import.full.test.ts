/** The guide's rate per tenant, pushed by the built functions. */
import { expect, test, vi } from 'vitest';
import { createAwsStore } from '../../support/aws/aws-store.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { expectImport, startPartner, writeGuideModule } from '../../support/tenant-import.ts';
import { deployWithPush, TARGET } from './pushing-stage.ts';

test('K10 K11: push imports for 200 tenants within their limit, through a kill of its runner', {
  timeout: 900_000,
}, async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  const partner = await startPartner();
  vi.stubEnv('PARTNER_URL', partner.url);
  const { handler } = await import(writeGuideModule(folder.path));
  const stage = await deployWithPush(store, folder.path, handler);
  const queue = (await stage.coldClient()).queue('sync');

  await expectImport(queue, partner, {
    start: () => queue.push.set({ function: TARGET }),
    kill: () => expect(stage.killRunners()).toBeGreaterThan(0),
  });
  await stage.endSchedule();
});
