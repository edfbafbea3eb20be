/** A server on the AWS store takes over the push delivery of a killed one. That takes up to 90 s, so only the full run does it. */
import { onTestFinished, test } from 'vitest';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { expectPushUnderKills } from '../../support/push/push-under-kills.ts';

test('PU7 PU14: the messages of interrupted calls are delivered again', {
  timeout: 400_000,
}, async () => {
  const { bucket, table, drop } = await createAwsStore();
  onTestFinished(drop);
  const flags = ['--store', 'aws', '--bucket', bucket, '--table', table];
  await expectPushUnderKills({ data: '', flags, environment: EMULATOR_ENVIRONMENT }, 2);
});
