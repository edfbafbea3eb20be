/** The requests and capacity units of express storage. */

import { expect, test } from 'vitest';
import { OPERATION_UNITS, sumUnits } from '../../../lib/cli/cost/operation-units.ts';
import { MESSAGES_PER_TASK } from '../../../lib/stores/aws/segments/draft-schedule.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { batchOf, idOf } from '../../support/batches.ts';

test.each([
  { count: 3, publishers: 0, bundles: 1, reads: [3, 3] },
  // A query for each partition. The ids are random, so a partition can have few items or several units of them.
  { count: 150, publishers: 1, bundles: 5, reads: [14, 32] },
  { count: 20, publishers: 2, bundles: 2, reads: [8, 20] },
])(
  'a minute of $count publishes by $publishers named publishers costs what the model says',
  async ({ count, publishers, bundles, reads }) => {
    const store = openMemoryAws();
    const { clock } = store;
    await store.catalog.create({
      name: 's',
      streamId: idOf(1),
      settings: { storage_class: 'express' },
      createdMs: clock.nowMs(),
    });
    let id = 0;
    const publishAndFlush = async (times) => {
      for (let n = 0; n < times; n++)
        await store.log.commit([
          {
            stream: 's',
            batch: batchOf('x'.repeat(256)),
            timeMs: clock.nowMs(),
            ...(publishers > 0 && { publisher: { name: `p${n % publishers}`, ids: [++id] } }),
          },
        ]);
      await clock.advance(91_000);
      await store.maintenance.run(new AbortController().signal);
    };
    await publishAndFlush(2);
    const { costs } = store.table;
    costs.length = 0;
    await publishAndFlush(count);
    const sum = (name) => costs.reduce((total, cost) => total + cost[name], 0);
    const { put, get } = store.objects.calls;
    const units = OPERATION_UNITS;
    const draftTasks = Math.floor(count / MESSAGES_PER_TASK);
    const { readUnits, ...exact } = sumUnits([
      [{ ...units.publish, puts: 0 }, count],
      [units.expressChunk, count],
      [units.expressBundle, bundles],
      [units.spill, bundles],
      [units.expressFlush, 1],
      [units.draftTask, draftTasks],
      [units.draftCheck, draftTasks],
      // The check also reads how far the stream is flushed.
      [units.tailRead, draftTasks],
      [units.recordUptime, 1],
      [units.maintenancePass, 1],
      // Later passes do not read the tombstones. One follows the flush, and one the check for drafts.
      [
        { ...units.maintenancePass, readUnits: units.maintenancePass.readUnits - 1 },
        1 + draftTasks,
      ],
    ]);
    expect({ puts: put - 1, gets: get, writeUnits: sum('writeUnits') }).toEqual(exact);
    const itemReads = (sum('readUnits') - readUnits) / units.expressRead.readUnits;
    expect(itemReads).toBeGreaterThanOrEqual(reads[0]);
    expect(itemReads).toBeLessThanOrEqual(reads[1]);
  },
);
