/** Packing that is far behind, or that follows a long history. */
import { expect, test } from 'vitest';
import { findDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { PackingTurns } from '../../../lib/stores/aws/segments/packing-turns.ts';
import { controlKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import {
  collectAll,
  HOUR_MS,
  objectsOf,
  packAll,
  publishMore,
  publishSegments,
} from './segment-steps.ts';

/** The run ends in its second step, with the upload of its sixth piece. */
async function packPartly(store) {
  const deadline = new AbortController();
  store.objects.watch(() => objectsOf(store, 'pieces').length === 5 && deadline.abort());
  return await store.maintenance.run(deadline.signal);
}

test('AS6: packing counts as late from the seal of the oldest unpacked segment, not from its messages', async () => {
  const store = openMemoryAws();
  await publishSegments(store, 5, { inSegment: 1 });
  await store.clock.advance(10 * HOUR_MS);
  const sealedMs = store.clock.nowMs();
  await publishMore(store, 5);
  await store.clock.advance(HOUR_MS);

  expect((await packPartly(store)).overdueMs).toBe(store.clock.nowMs() - sealedMs);
});

test('AS7: an interrupted packer leaves one task and no lease', async () => {
  const store = openMemoryAws();
  await publishSegments(store, 11, { inSegment: 1 });
  await store.clock.advance(HOUR_MS);
  await packPartly(store);

  expect(await findDue(store.table, store.clock.nowMs())).toHaveLength(1);
  expect(await store.table.get(controlKey(STREAM_ID))).not.toHaveProperty('lo');
});

test('AS7: the history after a segment that cannot be packed is not read again at each seal', async () => {
  let read = 0;
  const store = openMemoryAws({
    table: (table) => ({
      ...table,
      async query(request) {
        const page = await table.query(request);
        if (request.k.startsWith('G')) read += page.items.length;
        return page;
      },
    }),
  });
  await publishSegments(store, 500, { inSegment: 1 });
  const chunks = objectsOf(store, 'chunks');
  const bytes = await store.objects.get(chunks[400]);
  await store.objects.deleteMany([chunks[0], chunks[400]]);
  await packAll(store.another());
  await collectAll(store.another());
  await store.objects.put(chunks[400], bytes);
  await publishMore(store, 1);
  await packAll(store);

  expect(read).toBeLessThan(chunks.length);
  // The new segment and the recovered one are packed too.
  expect(objectsOf(store, 'pieces')).toHaveLength(499);
});

test('interrupted work stops waiting for its turn, and never takes it', async () => {
  const turns = new PackingTurns();
  const large = { objects: 1, bytes: 1 };
  const first = Promise.withResolvers();
  const stop = new AbortController();
  const packed = [];
  void turns.run(large, () => first.promise);
  const waiting = turns.until(stop.signal).run(large, async () => packed.push('interrupted'));
  stop.abort();

  await expect(waiting).rejects.toThrow('aborted');
  first.resolve();
  await turns.run(large, async () => packed.push('next'));
  expect(packed).toEqual(['next']);
});
