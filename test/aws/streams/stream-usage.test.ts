/** A stream's usage figures under concurrent changes and damage. */
import { expect, test } from 'vitest';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { controlKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at, batchOfSize } from '../../support/batches.ts';

/** Segments [0, 20), [20, 40) and [40, 50), with 10 messages of 100 bytes per object. */
async function openStream(): Promise<MemoryAws> {
  const store = openMemoryAws();
  await createStream(store, { segment_max_bytes: 2_000 });
  for (let n = 0; n < 5; n++) {
    await publish(store, append(batchOfSize(10, 100)));
    await store.clock.advance(1);
  }
  return store;
}

test('a segment that is sealed while it is counted counts once', async () => {
  const store = await openStream();
  await store.log.trim(STREAM_ID, at(45));
  let isSealed = true;
  const sealing = (table: Table): Table => ({
    ...table,
    async get(key) {
      if (key.k === controlKey(STREAM_ID).k && !isSealed) {
        isSealed = true;
        await publish(store, append(batchOfSize(10, 100)), append(batchOfSize(10, 100)));
      }
      return await table.get(key);
    },
  });
  const reader = store.another({ table: sealing });
  await reader.log.tail(STREAM);
  isSealed = false;
  const usage = await reader.log.usage(STREAM_ID);

  expect(isSealed).toBe(true);
  expect(usage).toMatchObject({ segments: 1 });
  expect(await store.log.usage(STREAM_ID)).toMatchObject({ segments: 2, bytes: 3_000 });
});

test.each([
  ['is lost', (store: MemoryAws, name: string) => store.objects.deleteMany([name])],
  [
    'is damaged',
    async (store: MemoryAws, name: string) => {
      await store.objects.deleteMany([name]);
      await store.objects.put(name, Uint8Array.of(1));
    },
  ],
])('an oldest object that %s removes only the oldest timestamp', async (_what, damage) => {
  const store = await openStream();
  await damage(store, store.objects.names()[0] ?? '');
  await store.clock.advance(3_600_000);

  const usage = await store.another().log.usage(STREAM_ID);

  expect(usage).toMatchObject({ segments: 3, bytes: 5_000, oldest: { first: 0, end: 20 } });
  expect(usage).not.toHaveProperty('oldestMs');
});
