/** `varve archive` on a bucket, and its files in DuckDB. test/cli/archive.test.ts has the other rules. */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import process from 'node:process';
import { S3 } from '@aws-sdk/client-s3';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { archiveSteps, killBeforeFiles } from '../../support/archive-steps.ts';
import { EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { queryDuckDb } from '../../support/duckdb.ts';

const PASSES = { code: 0, err: '' };

afterEach(() => vi.unstubAllEnvs());

async function bucketSteps(kind: 'plain' | 'versioned' | 'locked') {
  for (const [name, value] of Object.entries(EMULATOR_ENVIRONMENT)) vi.stubEnv(name, value);
  const endpoint = process.env['AWS_ENDPOINT_URL'];
  const s3 = new S3({ endpoint, forcePathStyle: true });
  onTestFinished(() => s3.destroy());
  const Bucket = `varve-test-${randomUUID()}`;
  await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: kind === 'locked' });
  if (kind === 'versioned')
    await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  if (kind === 'locked')
    await s3.putObjectLockConfiguration({
      Bucket,
      ObjectLockConfiguration: {
        ObjectLockEnabled: 'Enabled',
        Rule: { DefaultRetention: { Mode: 'GOVERNANCE', Days: 1 } },
      },
    });
  const steps = await archiveSteps(`s3://${Bucket}/audit/`, { AWS_ENDPOINT_URL: endpoint });
  return { ...steps, s3, object: (path) => ({ Bucket, Key: `audit/${path}` }) };
}

test.each(['plain', 'locked'])(
  'AR4: killed and concurrent runs store each message once in a %s bucket',
  async (kind) => {
    const { fill, archive, runWith, varve, letters } = await bucketSteps(kind);
    await fill('s', 'ab');
    await expect(runWith(killBeforeFiles)).rejects.toThrow('killed');
    await fill('s', 'c');
    await fill('../É +%2F', 'd');
    expect(await Promise.all([archive(), archive()])).toMatchObject([PASSES, PASSES]);
    expect(await letters()).toBe('abcd');
    expect(await varve('--verify')).toMatchObject(PASSES);
  },
);

test('AR7 AR8: --verify names a second version and a delete marker, and --erase removes both', async () => {
  const { client, fill, archive, varve, paths, store, s3, object } = await bucketSteps('versioned');
  for (const letter of 'ab') {
    await fill('s', letter);
    await archive();
  }
  const [rewritten, deleted] = await paths();
  await s3.putObject({ ...object(rewritten), Body: await store.read(rewritten) });
  await s3.deleteObject(object(deleted));
  const { code, out } = await varve('--verify');
  expect(code).toBe(1);
  expect(out.split('\n').sort()).toEqual([
    `delete marker: ${deleted}`,
    `missing: ${deleted}`,
    `second version: ${rewritten}`,
  ]);

  await client.stream('s').delete();
  expect(await varve('--erase', 's', '--yes')).toEqual({ ...PASSES, out: 'erased 2 files of s' });
  expect(await paths()).toEqual([]);
  expect(await varve('--verify')).toMatchObject(PASSES);
});

test('AR8: --erase names the end of a lock, and removes nothing before it', async () => {
  const { client, fill, archive, varve, paths, letters, s3, object } = await bucketSteps('locked');
  await fill('s', 'a');
  await archive();
  await client.stream('s').delete();
  const [path] = await paths();
  const { ObjectLockRetainUntilDate: until } = await s3.headObject(object(path));
  expect(await varve('--erase', 's', '--yes')).toMatchObject({
    code: 1,
    err: expect.stringContaining(`until ${until.toISOString()}`),
  });
  expect(await letters()).toBe('a');
  expect(await varve('--verify')).toMatchObject(PASSES);
});

test('AR2 AR3: DuckDB reads every name, large numbers and a file without rows', async () => {
  const { client, fill, archive, runWith, destination } = await archiveSteps();
  await fill('emptied', 'X');
  await expect(runWith(killBeforeFiles)).rejects.toThrow('killed');
  await client.stream('emptied').purge();
  const names = [
    '007',
    'null',
    'NULL',
    'a/day=1',
    '%41',
    'a+b c',
    "'*?[\\😀",
    '__HIVE_DEFAULT_PARTITION__',
  ];
  const text = '{"id":9007199254740993}';
  for (const name of names) await client.stream(name).publish([{ text }], { create: true });
  await archive();
  const [, view] = /```sql\n(CREATE VIEW.*?)```/s.exec(
    readFileSync('docs/reference/archive.md', 'utf8'),
  );
  const query = "SELECT stream, stream_name, body->>'id' FROM events";
  const found = await queryDuckDb(view + query, dirname(destination));
  expect(found.sort()).toEqual(names.map((name) => [name, name, '9007199254740993']).sort());
});
