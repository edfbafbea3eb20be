/** Two servers, each with its own cache, share a group and are killed in turn. */
import { onTestFinished, test } from 'vitest';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { expectWorkUnderKills } from '../../support/groups/work-under-kills.ts';

test('S2 S3 S9 S13: each attempt is delivered once, in key order', {
  timeout: 240_000,
}, async () => {
  const { bucket, table, drop } = await createAwsStore();
  onTestFinished(drop);
  const flags = ['--store', 'aws', '--bucket', bucket, '--table', table];
  const server = { data: '', flags, environment: EMULATOR_ENVIRONMENT };
  const size = IS_FULL ? { messages: 400, kills: 6 } : { messages: 200, kills: 4 };
  await expectWorkUnderKills({ server, servers: 2, ...size });
});
