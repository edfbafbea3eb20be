/** Servers with other buckets beside the built functions, and the reference's steps for a move and a clone. */
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { S3 } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { objectNames } from '../../../lib/stores/aws/shared/objects.ts';
import { ownerOf } from '../../../scripts/local/deploy.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { deploy, loadEvents } from './built-stage.ts';

vi.setConfig({ testTimeout: 400_000 });

const CONTEXT = { awsRequestId: 'test', getRemainingTimeInMillis: () => 15_000 };
const EVENTS_PER_ROUND = 20;

const flagsOf = ({ table, bucket }) => ['--store', 'aws', '--bucket', bucket, '--table', table];
const namesIn = (store) => Array.fromAsync(objectNames(store.connect().objects, ''));
const itemsIn = (store) => Array.fromAsync(store.connect().table.scan());
const textsOf = (stream) => Array.fromAsync(stream.read(), (message) => message.text());

async function startServer(pair) {
  const flags = flagsOf(pair);
  const server = await startServerProcess({ data: '', flags, environment: EMULATOR_ENVIRONMENT });
  onTestFinished(() => server.end());
  const stream = connect({ url: server.url }).stream('quakes');
  return {
    publish: (text) => stream.publish({ text }, { create: true }),
    texts: () => textsOf(stream),
    stop: () => server.end('SIGTERM'),
  };
}

/** Rejects unless it exits with 0. */
function audit(pair, ...flags: string[]) {
  const env = { ...process.env, ...EMULATOR_ENVIRONMENT };
  return promisify(execFile)(
    process.execPath,
    ['lib/cli/varve.ts', 'audit', ...flagsOf(pair), ...flags],
    {
      env,
    },
  );
}

async function copyBucket(source, target): Promise<void> {
  const from = source.connect().objects;
  const to = target.connect().objects;
  for (const name of await namesIn(source)) await to.put(name, await from.get(name));
}

test('FD22 FD23: beside functions, no server with another bucket serves, and every message reads back', async () => {
  await using store = await createAwsStore();
  await using staging = await createAwsStore();
  await using empty = await createAwsStore();
  await using copy = await createAwsStore();
  using folder = temporaryFolder();
  const other = await startServer(staging);
  await other.publish('of another stage');
  await other.stop();

  const stage = await deploy(store, folder.path);
  const varve = await stage.coldClient();
  await varve.stream('standard').declare({ storageClass: 'standard' });
  await varve.stream('express').declare({ storageClass: 'express' });
  await varve.stream('delayed').declare();
  const events = await loadEvents();
  const accepted = { standard: [], express: [], delayed: [] };
  async function publish(stream: string, message): Promise<void> {
    await varve.stream(stream).publish(message);
    accepted[stream].push(message.text);
  }

  for (const wrong of [staging, empty, copy]) {
    for (const { text } of events.splice(0, EVENTS_PER_ROUND)) {
      await publish('standard', { text });
      await publish('express', { text });
      // Large enough for an object.
      await publish('delayed', { text: text.padEnd(2_000), delay: '2s' });
    }
    await stage.maintain();
    await copyBucket(store, copy);
    const contents = () => Promise.all([itemsIn(store), namesIn(store), namesIn(wrong)]);
    const before = await contents();
    await expect(startServer({ table: store.table, bucket: wrong.bucket })).rejects.toThrow(
      new RegExp(
        `ended with [12]: .*table ${store.table} belongs to the bucket ${store.bucket}, not ${wrong.bucket}; check --bucket`,
      ),
    );
    expect(await contents()).toEqual(before);
  }
  expect(await namesIn(store)).toContainEqual(expect.stringContaining('/h/'));

  const deliver = createRequire(import.meta.url)(join(folder.path, 'deliver.cjs')).handler;
  async function countUnflushed(): Promise<number> {
    await deliver({}, CONTEXT);
    await stage.maintain();
    return (await itemsIn(store)).filter(({ k }) => k.S.startsWith('Z')).length;
  }
  await expect.poll(countUnflushed, { timeout: 200_000, interval: 10_000 }).toBe(0);
  const reader = await stage.coldClient();
  for (const [stream, texts] of Object.entries(accepted))
    expect(await textsOf(reader.stream(stream)), stream).toEqual(texts);
});

test('FD23 FD25: servers move to a copy at once, and a clone serves beside its original', async () => {
  await using store = await createAwsStore();
  await using copy = await createAwsStore();
  await using clone = await createAwsStore();
  const first = await startServer(store);
  await first.publish('before');
  await first.stop();

  const pair = { table: store.table, bucket: copy.bucket };
  await expect(startServer(pair)).rejects.toThrow('lacks the object');
  await copyBucket(store, copy);
  expect((await audit(pair)).stderr).toContain(`belongs to the bucket ${store.bucket}`);
  const moved = await startServer(pair);
  await moved.publish('moved');
  await expect(startServer(store)).rejects.toThrow(`belongs to the bucket ${copy.bucket}`);
  await expect(audit(store, '--repair', '--skip-damaged')).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining('lacks the object'),
  });

  const { table } = clone.connect();
  for (const item of await itemsIn(store)) await table.put({ item }, 'repair');
  await copyBucket(copy, clone);
  await audit(clone, '--repair');
  const cloned = await startServer(clone);
  await cloned.publish('cloned');
  await moved.publish('original');
  expect(await cloned.texts()).toEqual(['before', 'moved', 'cloned']);
  expect(await moved.texts()).toEqual(['before', 'moved', 'original']);
  await Promise.all([moved.stop(), cloned.stop()]);
});

test("FD26: an unused stage's bucket can be deleted after a maintenance run", async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  await (await deploy(store, folder.path)).maintain();

  const s3 = new S3({ ...ownerOf(process.env.AWS_ENDPOINT_URL), forcePathStyle: true });
  const { $metadata } = await s3.deleteBucket({ Bucket: store.bucket });
  expect($metadata.httpStatusCode).toBe(204);
  // The store's disposal expects it.
  await s3.createBucket({ Bucket: store.bucket });
});
