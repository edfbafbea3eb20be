/** The webhook example through the built functions, while 1,300 of its 5,000 tenants fail. */
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';
import { expectMassOutage, startTenants } from '../../support/mass-outage.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { deployWebhookExample } from './pushing-stage.ts';

test('PU30 K31: healthy tenants pass 200 that are down and 1,100 that are paused, through a kill of the runner', {
  timeout: 1_500_000,
}, async () => {
  const emulator = await startEmulator({ launcher: join(import.meta.dirname, 'quick-queries.py') });
  onTestFinished(emulator.stop);
  vi.stubEnv('AWS_ENDPOINT_URL', emulator.url);
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  // The handler reports each failure.
  using _ = vi.spyOn(console, 'warn').mockReturnValue();
  const tenants = await startTenants();
  const { stage } = await deployWebhookExample(store, folder.path, { CUSTOMERS_URL: tenants.url });

  // A runner that has caught up sleeps until the next publish.
  await expectMassOutage(await stage.coldClient(), tenants, () =>
    expect.poll(stage.killRunners, { timeout: 60_000 }).toBeGreaterThan(0),
  );
  stage.killRunners();
  await stage.endSchedule();
});
