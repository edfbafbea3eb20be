/** Express storage through the AWS SDK. */
import { expect, test } from 'vitest';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { decodeChunkObject } from '../../../lib/stores/format/chunk-object.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createAwsStore as createResources } from '../../support/aws/aws-store.ts';
import { batchOf, idOf } from '../../support/batches.ts';
import { createManualClock } from '../../support/manual-clock.ts';

test('T18: messages are readable from the table, through a read plan, and after the flush', async () => {
  await using resources = await createResources();
  const { table, objects } = resources.connect();
  const clock = createManualClock(Date.now());
  const telemetry = {
    warn() {},
    error(_, { error }) {
      throw error;
    },
  };
  const open = () =>
    createAwsStore({
      table,
      objects,
      clock,
      telemetry,
      random: createSystemRandom(),
      meter: createPrometheusMeter(),
    });
  const store = open();
  const streamId = idOf(1);
  const bodies = ['a', 'b', 'c'];
  const range = { streamId, from: 0, end: 3, bytesMax: 1_000 };
  const textsOf = (chunks) => chunks.map(({ records }) => String.fromCharCode(records.at(-1)));
  await store.catalog.create({
    name: 's',
    streamId,
    settings: { storage_class: 'express' },
    createdMs: clock.nowMs(),
  });
  for (const body of bodies)
    await store.log.commit([{ stream: 's', batch: batchOf(body), timeMs: clock.nowMs() }]);
  expect((await objects.list({ prefix: '' })).names).toEqual([]);
  expect(textsOf(await open().log.readChunks(range))).toEqual(bodies);

  const [{ url }] = await store.directReads.plan(range, 60);
  expect(textsOf(decodeChunkObject(await (await fetch(url)).bytes(), url))).toEqual(bodies);

  await clock.advance(91_000);
  expect(await store.maintenance.run(new AbortController().signal)).toMatchObject({
    done: 1,
    failed: 0,
  });
  expect(textsOf(await open().log.readChunks(range))).toEqual(bodies);
});
