/** Maintenance leaves S3's write capacity to publishes once S3 throttles a deletion. */
import { expect, test } from 'vitest';
import { ThrottledDeletion } from '../../../lib/stores/aws/shared/objects.ts';
import { STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { watchRequests } from '../../support/aws/watch-requests.ts';
import {
  collectAll,
  HOUR_MS,
  maintain,
  objectsOf,
  packAll,
  publishSegments,
} from '../segments/segment-steps.ts';

test.for([
  ['a deleted stream', (store) => store.catalog.remove(STREAM, STREAM_ID)],
  ['packed chunks', packAll],
])(
  'T28: a throttled deletion of %s is late but no failure, and is left to the next run',
  async ([, leaveUnneeded]) => {
    const store = openMemoryAws();
    await publishSegments(store, 21, { inSegment: 20 });
    await leaveUnneeded(store);
    const deletions = watchRequests('deleteMany', () => {
      throw new ThrottledDeletion('DeleteObjects failed: SlowDown');
    });
    const throttled = store.another({ objects: deletions.wrap });
    let report: unknown;
    while (deletions.calls.length === 0) {
      await store.clock.advance(HOUR_MS);
      report = await maintain(throttled);
    }

    expect(deletions.calls).toHaveLength(1);
    expect(report).toMatchObject({ failed: 0, overdueMs: expect.toSatisfy((ms) => ms > 0) });
    expect(throttled.told).toEqual([]);
    const before = objectsOf(store, 'chunks').length;
    await collectAll(store);
    expect(before - objectsOf(store, 'chunks').length).toBeGreaterThanOrEqual(20);
  },
);
