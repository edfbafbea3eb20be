/** The requests and capacity units of express storage. */

import { expect, test } from 'vitest';
import { OPERATION_UNITS, sumUnits } from '../../../lib/programs/cost/operation-units.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOf, idOf } from '../../support/batches.ts';

test('a minute of publishes costs what the model says', async () => {
  const store = openMemoryAws();
  const { clock } = store;
  await store.catalog.create({
    name: 's',
    streamId: idOf(1),
    settings: { storage_class: 'express' },
    createdMs: clock.nowMs(),
  });
  const publishAndFlush = async (count) => {
    for (let n = 0; n < count; n++)
      await store.log.commit([
        { stream: 's', batch: batchOf('x'.repeat(256)), timeMs: clock.nowMs() },
      ]);
    await clock.advance(91_000);
    await store.maintenance.run(new AbortController().signal);
  };
  await publishAndFlush(1);
  const { costs } = store.table;
  costs.length = 0;
  await publishAndFlush(20);
  const sum = (name) => costs.reduce((total, cost) => total + cost[name], 0);
  const { put, get } = store.objects.calls;
  const units = OPERATION_UNITS;
  expect({
    puts: put - 1,
    gets: get,
    writeUnits: sum('writeUnits'),
    readUnits: sum('readUnits'),
  }).toEqual(
    sumUnits([
      [{ ...units.publish, puts: 0 }, 20],
      [units.expressChunk, 20],
      [units.expressBundle, 2],
      [units.spill, 2],
      [units.expressFlush, 1],
      [units.maintenancePass, 1],
      // The second pass does not read the tombstones.
      [{ ...units.maintenancePass, readUnits: units.maintenancePass.readUnits - 1 }, 1],
    ]),
  );
});
