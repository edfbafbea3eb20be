/** `varve audit --repair` on a table that lacks an item, and a bucket that has since deleted an object. */
import { PutBucketVersioningCommand, S3Client } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { emptyBucket } from '../../../lib/deploy/stage/empty-bucket.ts';
import { registryKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createApi } from '../../support/api.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { runScript } from '../../support/run-script.ts';

const endpoint = process.env['AWS_ENDPOINT_URL'];
const environment = { ...EMULATOR_ENVIRONMENT, AWS_ENDPOINT_URL: endpoint };

test('FD11: the command repairs the table, and fails until the objects are back', async () => {
  await using store = await createAwsStore();
  await using cleanup = new AsyncDisposableStack();
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const s3 = new S3Client({ region: 'us-east-1', endpoint, credentials, forcePathStyle: true });
  const bucket = { Bucket: store.bucket };
  cleanup.defer(() => emptyBucket(s3, bucket, 'versioned').finally(() => s3.destroy()));
  await s3.send(
    new PutBucketVersioningCommand({ ...bucket, VersioningConfiguration: { Status: 'Enabled' } }),
  );
  const { table, objects } = store.connect();
  const api = createApi({ store: 'aws', aws: { table, objects }, startMs: Date.now() - 3_600_000 });
  await ok(api, 'PUT /v1/streams/s', { storage_class: 'standard' });
  await ok(api, 'POST /v1/streams/s/messages', { messages: [{ text: 'kept' }] });
  const point = new Date().toISOString();
  await table.deleteMany([registryKey('s')]);
  await objects.deleteMany((await objects.list({ prefix: '' })).names);
  await objects.put('orphan', Uint8Array.of(1));
  const command = `lib/cli/varve.ts audit --store aws --bucket ${store.bucket} --table ${store.table} --repair`;
  const repair = (...flags) => runScript([...command.split(' '), ...flags], environment).result;

  expect(await repair()).toEqual({
    code: 1,
    output: expect.stringMatching(/stream "s": kept it.*1 dangling/s),
  });
  expect(await repair('--restore-point', '2026-01-01T10:00')).toEqual({
    code: 2,
    output: expect.stringContaining('with a zone'),
  });
  expect(await repair('--take-over')).toEqual({
    code: 2,
    output: expect.stringContaining('took nothing over'),
  });
  expect(await runScript(['lib/cli/varve.ts', 'audit', '--take-over']).result).toEqual({
    code: 2,
    output: expect.stringContaining('--take-over needs --repair and --store aws'),
  });
  expect(await repair('--replaces', store.table)).toEqual({
    code: 2,
    output: expect.stringContaining('--replaces must be the name of another table'),
  });
  for (const kind of ['table', 'bucket']) {
    const misspelt = command.replace(`--${kind} ${store[kind]}`, `--${kind} misspelt`);
    expect(await runScript(misspelt.split(' '), environment).result).toEqual({
      code: 2,
      output: expect.stringContaining(`${kind} "misspelt" does not exist; check --${kind}`),
    });
  }
  expect(await repair('--replaces', 'deleted-table')).toMatchObject({
    output: expect.stringMatching(/took over from table deleted-table.*ResourceNotFound/),
  });
  expect(await repair('--restore-point', point)).toEqual({
    code: 0,
    output: expect.stringMatching(/1 delete marker from.*1 messages.*1 orphan/s),
  });
});
