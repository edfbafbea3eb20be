import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { streamSettingsOf } from '../../../lib/core/queues/queue-settings.ts';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { batchOf } from '../../support/batches.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('PU14: a runner sees no append before its receives can', async () => {
  using folder = temporaryFolder();
  const store = await openFolder({
    folder: folder.path,
    writer: 'worker',
    clock: { nowMs: () => 1, elapsedMs: () => 0 },
  });
  await using _ = { [Symbol.asyncDispose]: () => store.close() };
  using database = new DatabaseSync(join(folder.path, 'varve.db'), { readOnly: true });
  const streamId = 'a'.repeat(32);
  const settings = streamSettingsOf({ declared: {} });
  await store.catalog.create({ name: 'q', streamId, settings, createdMs: 1 });
  // The first commit would wait for this write.
  await store.uptime.record();
  const tails = async () => [
    (await store.push.survey(streamId)).next,
    (await store.log.tail('q')).next,
  ];
  await tails();

  const commit = store.log.commit([
    { stream: 'q', ifStreamId: streamId, batch: batchOf('m'), timeMs: 1 },
  ]);
  // Awaiting only microtasks holds back the reply of the writer thread.
  const stored = database.prepare('SELECT next FROM stream');
  for (const endMs = Date.now() + 30_000; stored.get().next === 0 && Date.now() < endMs;)
    await null;

  expect([stored.get().next, ...(await tails())]).toEqual([1, 0, 0]);
  await commit;
  expect(await tails()).toEqual([1, 1]);
});
