import { expect, test } from 'vitest';
import { indexPartition, offsetSortKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import {
  collectAll,
  objectsOf,
  packAll,
  publishMore,
  publishSegments,
} from '../segments/segment-steps.ts';

test('T14: a segment that could not be packed keeps its chunks if it loses its index after a collection', async () => {
  const store = openMemoryAws();
  await publishSegments(store, 1_001, { inSegment: 10 });
  const [lost, ...retained] = objectsOf(store, 'chunks').slice(500, 510);
  await store.objects.deleteMany([lost]);
  await packAll(store.another());
  await collectAll(store.another());
  await store.table.deleteMany([{ k: indexPartition(STREAM_ID), s: offsetSortKey(500) }]);
  await publishMore(store, 20);
  const later = store.another();
  await packAll(later);
  await collectAll(later);

  expect(objectsOf(store, 'chunks')).toEqual(expect.arrayContaining(retained));
  expect(later.told).toContain('collection_skipped');
});
