import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { openFolder } from '../../../lib/stores/embedded/embedded-store.ts';
import { STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { createManualClock, type ManualClock } from '../../support/manual-clock.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const HOUR = 3_600_000;

test('T23: a countdown continues after a restart, without a correction of the clock between', async () => {
  using folder = temporaryFolder();
  async function existsAfter(startHour: number, hours: number): Promise<boolean> {
    const clock = createManualClock(startHour * HOUR);
    const store = await openFolder({ folder: folder.path, clock, writer: 'inline' });
    await using _ = { [Symbol.asyncDispose]: () => store.close() };
    const stream = { name: STREAM, streamId: STREAM_ID, settings: { delete_after: 24 * HOUR } };
    if (startHour === 0) await store.catalog.create({ ...stream, createdMs: 0 });
    for (let hour = 0; hour < hours; hour++) {
      await clock.advance(HOUR);
      await store.uptime.record();
      await store.maintenance.run(new AbortController().signal);
    }
    return (await store.catalog.load(STREAM)) !== undefined;
  }

  await existsAfter(0, 4);
  expect(await existsAfter(24, 20)).toBe(true);
  expect(await existsAfter(44, 3)).toBe(false);
});

test('CL8: downtime that cannot be stored fails no write, and still prolongs a countdown', async () => {
  using folder = temporaryFolder();
  const { signal } = new AbortController();
  const open = (clock: ManualClock) => openFolder({ folder: folder.path, clock, writer: 'inline' });
  const before = await open(createManualClock(HOUR));
  const stream = { name: STREAM, streamId: STREAM_ID, settings: { delete_after: 24 * HOUR } };
  await before.catalog.create({ ...stream, createdMs: 0 });
  await before.maintenance.run(signal);
  await before.close();
  const database = new DatabaseSync(join(folder.path, 'varve.db'));
  database.exec(
    "CREATE TRIGGER refuse BEFORE UPDATE OF uptime ON store BEGIN SELECT RAISE(ABORT, 'full'); END",
  );
  database.close();

  const store = await open(createManualClock(26 * HOUR));
  await using _ = { [Symbol.asyncDispose]: () => store.close() };
  expect(await store.maintenance.run(signal)).toMatchObject({ done: 1, failed: 0 });
  expect(await store.catalog.load(STREAM)).toBeDefined();
});
