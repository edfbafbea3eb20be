import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, test, vi } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { openFolderAudit } from '../../../lib/stores/embedded/maintenance/audit-folder.ts';
import { copyStore } from '../../../lib/stores/embedded/maintenance/copy-store.ts';
import { openDatabase } from '../../../lib/stores/embedded/sqlite/database.ts';
import { createLogWriter } from '../../../lib/stores/embedded/writer/log-writer.ts';
import { batchOf, idOf, streamName } from '../../support/batches.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { by, create, IDLE, NOW, openStore, run } from '../maintenance/maintained-store.ts';

const keyed = (number, key, timeMs = NOW) => ({
  stream: streamName(`s${number}`),
  batch: batchOf('a'),
  timeMs,
  idempotency: { kind: 'request', key },
});
const countKeys = (database) =>
  database.prepare('SELECT count(*) AS count FROM idempotency_key').get().count;

/** Stream 1 has 1,200 keys, and stream 2 one that expires a millisecond later. */
function filledWriter() {
  const database = openDatabase(':memory:');
  const writer = createLogWriter(database);
  const settings = { idempotency_window: 1_000 };
  for (const number of [1, 2])
    writer.create({ name: `s${number}`, streamId: idOf(number), settings, createdMs: 0 });
  writer.commit(Array.from({ length: 1_200 }, (_, at) => keyed(1, `${at}`)));
  writer.commit([keyed(2, '0', NOW + 1)]);
  const countsWhileSweeping = () => {
    const counts = new Set([countKeys(database)]);
    while (writer.sweep()) counts.add(countKeys(database));
    return [...counts];
  };
  return { writer, countsWhileSweeping };
}

test('M9: expired keys are deleted in bounded steps', () => {
  const { writer, countsWhileSweeping } = filledWriter();
  writer.expireKeys(NOW + 1_000);

  expect(countsWhileSweeping()).toEqual([1_201, 689, 177, 1]);
});

test('T13: keys are deleted with their stream, in bounded steps', () => {
  const { writer, countsWhileSweeping } = filledWriter();
  writer.remove('s1', idOf(1));

  expect(countsWhileSweeping()).toEqual([1_201, 689, 177, 1]);
});

test('M9: maintenance removes expired keys after publishing has stopped', async () => {
  const store = await openStore();
  await create(store, 1, { idempotency_window: 1_000 });
  await store.log.commit([keyed(1, 'old'), keyed(1, 'new', NOW + 1)]);
  using database = new DatabaseSync(join(store.folder, 'varve.db'), { readOnly: true });
  await by(store.clock, 999);
  expect(await run(store)).toEqual(IDLE);

  await by(store.clock, 1_000);
  await run(store);

  await vi.waitFor(() => expect(countKeys(database)).toBe(1), { timeout: 10_000 });
  expect(await store.log.commit([keyed(1, 'new', NOW + 1_000)])).toMatchObject([
    { kind: 'duplicate' },
  ]);
});

test('M9: a backup has the keys, and passes the audit', async () => {
  const store = await openStore({ writer: 'worker' });
  await create(store, 1, {});
  await store.log.commit([keyed(1, 'a')]);
  using copy = temporaryFolder();
  await copyStore(store.folder, copy.path);
  const { audit, close } = openFolderAudit(copy.path, store.clock);
  const found = vi.fn();
  await audit.run({ found, progress() {} }, new AbortController().signal).finally(close);
  const restored = await openFolder({ folder: copy.path, writer: 'inline', clock: store.clock });
  const outcomes = await restored.log.commit([keyed(1, 'a'), keyed(1, 'b')]);
  await restored.close();

  expect(found.mock.calls).toEqual([]);
  expect(outcomes).toMatchObject([{ kind: 'duplicate' }, { kind: 'stored' }]);
});
