import { expect, test } from 'vitest';
import { createAwsCalls, REPAIR_RETRIES } from '../../../lib/stores/aws/sdk/aws-call.ts';
import { createAwsMetrics } from '../../../lib/stores/aws/sdk/aws-metrics.ts';
import { createDynamoTable } from '../../../lib/stores/aws/sdk/dynamo-table.ts';
import { createUndelete } from '../../../lib/stores/aws/sdk/undelete-objects.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createVersionListing } from '../../support/aws/version-listing.ts';
import { createManualClock } from '../../support/manual-clock.ts';

const POINT_MS = 3_600_000;

const keyOf = (number: number) => `p/k${String(number).padStart(3, '0')}`;
const awsError = (name: string, httpStatusCode: number) =>
  Object.assign(new Error(name), { name, $metadata: { httpStatusCode } });

function setUp(times: readonly number[]) {
  const deleted = times.map((deletedMs, number) => ({ Key: keyOf(number), deletedMs }));
  const bucket = createVersionListing(deleted, 2);
  const clock = createManualClock(0);
  const metrics = createAwsMetrics(createPrometheusMeter());
  const random = createSystemRandom();
  const calls = createAwsCalls({ clock, random, metrics, retries: REPAIR_RETRIES });
  async function settled(work) {
    void work.catch(() => {});
    await clock.run(300_000);
    return await work;
  }
  const undelete = (stems, send = bucket.send) =>
    settled(
      createUndelete({ client: () => ({ send }), bucket: 'b', calls }, POINT_MS)('p/', stems),
    );
  return { bucket, clock, calls, metrics, settled, undelete };
}

test('FD11: the objects of every page come back, except those that were deleted earlier', async () => {
  const { bucket, undelete } = setUp([POINT_MS, POINT_MS - 1_000, 0, 0, POINT_MS]);
  expect(await undelete(['p/'])).toBe(3);
  expect([...bucket.undeleted]).toEqual([0, 1, 4].map(keyOf));
});

test('FD11: the listing skips the objects between those that are needed', async () => {
  const { bucket, undelete } = setUp(Array(1_000).fill(POINT_MS));
  const needed = [0, 19, 500, 501, 999].map(keyOf);
  await undelete(needed);
  expect([...bucket.undeleted]).toEqual(needed);
  // A listing starts up to ten of these keys before the needed one.
  expect(bucket.counts.pages).toBeLessThanOrEqual(5 * needed.length);
});

test.each([
  ['SlowDown', () => Promise.reject(awsError('SlowDown', 503))],
  ['InternalError', () => Promise.reject(awsError('InternalError', 500))],
])('FD11: each request outlasts ten failures with %s', async (_, fail) => {
  const { bucket, undelete } = setUp([POINT_MS, POINT_MS, POINT_MS]);
  let sent = 0;
  expect(await undelete(['p/'], (command) => (++sent % 11 ? fail() : bucket.send(command)))).toBe(
    3,
  );
  expect(bucket.undeleted.size).toBe(3);
});

test('FD11: a request without a response, and the failure of one key, are retried', async () => {
  const { bucket, undelete } = setUp([POINT_MS]);
  const script = [
    () => new Promise(() => {}),
    bucket.send,
    async () => ({ Errors: [{ Key: keyOf(0), Code: 'InternalError' }] }),
    bucket.send,
  ];
  await undelete(['p/'], (command) => script.shift()(command));
  expect([...bucket.undeleted]).toEqual([keyOf(0)]);
});

test('FD11: a delete marker that may not be removed fails the repair', async () => {
  const { bucket, undelete } = setUp([POINT_MS]);
  const denied = { Errors: [{ Key: keyOf(0), Code: 'AccessDenied' }] };
  const send = async (command) => (command.input.Delete ? denied : bucket.send(command));
  await expect(undelete(['p/'], send)).rejects.toThrow(`${keyOf(0)}: AccessDenied`);
});

test('FD11: a scan outlasts minutes of throttling', async () => {
  const { clock, calls, metrics, settled } = setUp([]);
  async function send() {
    if (clock.elapsedMs() < 180_000) throw awsError('ProvisionedThroughputExceededException', 400);
    return { Items: [{ k: { S: 'k' } }] };
  }
  const table = createDynamoTable({ client: () => ({ send }), table: 't', calls, metrics });
  expect(await settled(Array.fromAsync(table.scan()))).toHaveLength(1);
});
