/** With default settings, the built functions lose nothing that they give up on. */
import { existsSync, writeFileSync } from 'node:fs';
import { S3 } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { signedFetch } from '../../../../lib/client/aws.ts';
import { connect } from '../../../../lib/client/connect.ts';
import { ownerOf, REGION } from '../../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../../scripts/local/emulator.ts';
import { expectFailingTenthRepaired } from '../../../support/groups/failing-tenth.ts';
import { temporaryPath } from '../../../support/users.ts';
import { deployOwnStage, type OwnStage } from './own-stage.ts';

/** Takes the newest objects of each stream and queue, and returns the function that brings them back. */
async function takeAway(stage: OwnStage, count: number): Promise<() => Promise<void>> {
  const { endpoint, bucket: Bucket } = stage;
  const s3 = new S3({ ...ownerOf(endpoint), forcePathStyle: true });
  const { Contents = [] } = await s3.listObjectsV2({ Bucket });
  const keys = Contents.filter(({ Key }) => Key.includes('/c/'))
    .sort((a, b) => a.LastModified.getTime() - b.LastModified.getTime())
    .slice(-count)
    .map(({ Key }) => Key);
  expect(keys).toHaveLength(count);
  const bodies = new Map<string, Uint8Array>();
  for (const Key of keys) {
    bodies.set(Key, await (await s3.getObject({ Bucket, Key })).Body.transformToByteArray());
    await s3.deleteObject({ Bucket, Key });
  }
  return async () => {
    for (const [Key, Body] of bodies) await s3.putObject({ Bucket, Key, Body });
  };
}

test('DL2 DL27 FD40: commands that name only the source repair a failing tenth, after kills and missing objects', async () => {
  const emulator = await startEmulator({ auth: true });
  onTestFinished(() => emulator.stop());
  const stage = await deployOwnStage(emulator);
  const fetch = signedFetch({ service: 'lambda', region: REGION, credentials: stage.client });
  vi.stubEnv('AWS_REGION', REGION);
  vi.stubEnv('AWS_ACCESS_KEY_ID', stage.client.accessKeyId);
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', stage.client.secretAccessKey);
  vi.stubEnv('AWS_ENDPOINT_URL', emulator.url);
  onTestFinished(() => void vi.unstubAllEnvs());
  const KILL_TICKET = temporaryPath('ticket');
  const NODE_OPTIONS = `--import=${new URL('kill-once.mjs?anyWrite', import.meta.url)}`;
  const stops = [];
  onTestFinished(() => Promise.all(stops.map((stop) => stop())));

  await expectFailingTenthRepaired({
    client: connect({ url: stage.functionUrl, fetch, onWarning() {} }),
    flags: ['--url', stage.functionUrl, '--sign', 'lambda'],
    async kill() {
      writeFileSync(KILL_TICKET, '');
      await vi.waitUntil(() => !existsSync(KILL_TICKET), { timeout: 300_000 });
    },
    async takeAway(count) {
      const bringBack = await takeAway(stage, count);
      // New instances have empty caches.
      for (const name of ['api', 'deliver', 'push'])
        await stage.setVariables(name, { NODE_OPTIONS, KILL_TICKET });
      stops.push(stage.runSchedules());
      return bringBack;
    },
  });
}, 3_600_000);
