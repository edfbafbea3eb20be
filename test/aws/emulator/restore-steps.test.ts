/** The steps of "Restore" in docs/restore.md, and then a deployment that forgets `serving_table`. */
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { DynamoDB } from '@aws-sdk/client-dynamodb';
import { S3 } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { emptyBucket } from '../../../lib/deploy/stage/empty-bucket.ts';
import { openAws } from '../../../lib/stores/aws/open-aws.ts';
import { createApi, type LocalApi } from '../../support/api.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { runScript } from '../../support/run-script.ts';

const HOUR_MS = 3_600_000;
const STREAM = '/v1/streams/orders';
const QUEUE = '/v1/queues/jobs';
const endpoint = process.env['AWS_ENDPOINT_URL'];
const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
const settings = { region: 'us-east-1', endpoint, credentials };

/** The stream and the queue share these, so that one of them meets more failures than a function retries. */
const LISTING_FAILURES = 7;

/** Passes requests to the emulator, but fails the first listings of versions, and two of every three for S3. */
async function startFailingProxy() {
  const failed = new Set<string>();
  let count = 0;
  let listings = 0;
  const server = createServer((incoming, response) => {
    const { method, headers, url } = incoming;
    const isOutage = /\bversions\b/.test(url) && ++listings <= LISTING_FAILURES;
    if (isOutage || (headers['x-amz-target'] === undefined && ++count % 3 !== 0)) {
      failed.add(/\b(?:versions|delete)\b/.exec(url)?.[0] ?? method);
      incoming.resume();
      const [status, code] = isOutage ? [500, 'InternalError'] : [503, 'SlowDown'];
      response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`);
      return;
    }
    const forwarded = request(`${endpoint}${url}`, { method, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
    );
    incoming.pipe(forwarded);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${server.address().port}`;
  return { url, failed, [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
}

/** The functions' store. Its clock is manual, so the emulator's time is hidden from it. */
function deploy(bucket: string, table: string, startMs: number): LocalApi {
  const wrapHandler = (handler) =>
    Object.assign(Object.create(handler), {
      async handle(...given) {
        const result = await handler.handle(...given);
        delete result.response.headers.date;
        return result;
      },
    });
  const openStore = (_, dependencies) => ({
    ...openAws({ ...settings, bucket, table, wrapHandler }, dependencies),
    lanes: 'stream',
  });
  return createApi({ store: 'aws', startMs, openStore });
}

const publish = (api: LocalApi, path: string, text: string) =>
  ok(api, `POST ${path}/messages`, { messages: [{ text }] });

async function runSchedules(api: LocalApi, afterMs: number): Promise<void> {
  await api.clock.advance(afterMs);
  for (const work of [api.release, api.expire, api.maintain]) await work();
}

test('FD10 FD11 FD12: a restore loses nothing to failing requests, its downtime or a forgotten setting', async () => {
  await using store = await createAwsStore();
  await using cleanup = new AsyncDisposableStack();
  const { bucket, table } = store;
  const restored = `${table}.restored`;
  const s3 = new S3({ ...settings, forcePathStyle: true });
  const dynamodb = new DynamoDB(settings);
  cleanup.defer(() => emptyBucket(s3, { Bucket: bucket }, 'versioned'));
  await s3.putBucketVersioning({ Bucket: bucket, VersioningConfiguration: { Status: 'Enabled' } });
  const start = (name: string, startMs: number) =>
    cleanup.adopt(deploy(bucket, name, startMs), (api) => api.close());

  const pointMs = Date.now() - 6 * HOUR_MS;
  const original = start(table, pointMs);
  const delayed = 'delayed '.repeat(200);
  await ok(original, `PUT ${STREAM}`, { storage_class: 'standard', segment_max_age: '1h' });
  await ok(original, `PUT ${QUEUE}`, { expires: '1h' });
  await original.maintain();
  for (const path of [STREAM, QUEUE]) await publish(original, path, 'before');
  await ok(original, `POST ${STREAM}/messages`, {
    messages: [{ text: delayed, delay_ms: HOUR_MS }],
  });
  // The restore point is on the manual clock. A table whose recovery has just begun is restored as it is now.
  await dynamodb.updateContinuousBackups({
    TableName: table,
    PointInTimeRecoverySpecification: { PointInTimeRecoveryEnabled: true },
  });
  await dynamodb.restoreTableToPointInTime({
    SourceTableName: table,
    TargetTableName: restored,
    UseLatestRestorableTime: true,
  });
  cleanup.defer(() => dynamodb.deleteTable({ TableName: restored }));
  for (let hours = 0; hours < 4; hours++) {
    await runSchedules(original, HOUR_MS);
    await publish(original, STREAM, 'lost');
  }

  await using proxy = await startFailingProxy();
  const audit = (name: string, ...flags: string[]) =>
    runScript(
      [
        'lib/cli/varve.ts',
        'audit',
        '--store',
        'aws',
        '--bucket',
        bucket,
        '--table',
        name,
        ...flags,
      ],
      {
        ...EMULATOR_ENVIRONMENT,
        AWS_ENDPOINT_URL: proxy.url,
      },
    ).result;
  expect(await audit(restored)).toEqual({
    code: 1,
    output: expect.stringContaining('never repaired'),
  });
  expect(
    await audit(
      restored,
      '--repair',
      '--take-over',
      '--restore-point',
      new Date(pointMs).toISOString(),
    ),
  ).toEqual({
    code: 0,
    output: expect.stringMatching(/took over from table.*removed [2-9] delete markers/s),
  });
  expect([...proxy.failed].sort()).toEqual(['GET', 'PUT', 'delete', 'versions']);

  const serving = start(restored, Date.now());
  await runSchedules(serving, 0);
  for (const path of [STREAM, QUEUE]) await publish(serving, path, 'after');

  const forgetful = start(table, Date.now());
  for (let hours = 0; hours < 4; hours++) {
    await forgetful.clock.advance(HOUR_MS);
    await expect(forgetful.maintain()).rejects.toThrow(`replaced by ${restored}`);
    const { status, text } = await forgetful.call(`POST ${STREAM}/messages`, { body: 'refused' });
    expect([status, text]).toEqual([503, expect.stringContaining('serving_table')]);
  }
  expect(await audit(table)).toEqual({ code: 1, output: expect.stringContaining('replaced by') });

  const corrected = start(restored, forgetful.clock.nowMs());
  await runSchedules(corrected, 0);
  const textsOf = ({ messages }) => messages.map(({ text }) => text);
  expect(textsOf(await ok(corrected, `GET ${STREAM}/messages?from=0`))).toEqual([
    'before',
    delayed,
    'after',
  ]);
  expect(textsOf(await ok(corrected, `POST ${QUEUE}/receive`, { member: 'm', max: 10 }))).toEqual([
    'before',
    'after',
  ]);
});
