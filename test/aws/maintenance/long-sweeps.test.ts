/** Sweeps and listings that do not fit in one run. Each run has a new instance. */
import { expect, test } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { numberValue } from '../../../lib/stores/aws/shared/attribute.ts';
import { idOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';
import { createSlowRuns, HOUR_MS, MINUTE_MS, RUN_MS, type SlowRuns } from './slow-runs.ts';

const ID = idOf(1);
/** A run reports the progress that it found at its start, which the run before it saved. */
const LATE_MS_MAX = MINUTE_MS + RUN_MS;

async function withDeletedStream(): Promise<SlowRuns> {
  const runs = createSlowRuns();
  await runs.create('s', ID);
  await runs.setUp.catalog.remove('s', ID);
  return runs;
}

test('T13: a sweep passes delete markers whose pages are slow, and is not late meanwhile', async () => {
  const runs = await withDeletedStream();
  let pages = 0;
  const list = async ({ page = '0' }) => {
    await runs.sleep(5_000);
    pages = Number(page) + 1;
    return { names: [], ...(pages < 100 && { next: `${pages}` }) };
  };
  for (let run = 0; run < 20 && pages < 100; run++) {
    const { store } = runs.open({ objects: { ...runs.objects, list } });
    expect((await runs.maintain(store)).overdueMs).toBeLessThan(LATE_MS_MAX);
  }
  expect(pages).toBe(100);
});

test.each([`I${ID}`, `K${ID}.0`])(
  'T13: a sweep of many items in %s ends with its run, and is late only when it is stuck',
  async (partition) => {
    const runs = await withDeletedStream();
    await runs.put(`C${ID}`, 'k');
    for (const at of range(0, 6_000)) await runs.put(partition, idOf(at));
    const sweepWith = (deleteMany) =>
      runs.maintain(runs.open({ table: { ...runs.table, deleteMany } }).store);
    for (const _ of range(0, 3)) {
      const { tookMs, overdueMs } = await sweepWith(async (keys) => {
        await runs.sleep(40 * keys.length);
        await runs.table.deleteMany(keys);
      });
      expect(tookMs).toBeLessThan(RUN_MS + 5_000);
      expect(overdueMs).toBeLessThan(LATE_MS_MAX);
    }

    const refuse = () => Promise.reject(unavailableError('throttled'));
    await runs.run(runs.sleep(MINUTE_MS));
    await sweepWith(refuse);
    expect((await sweepWith(refuse)).overdueMs).toBeGreaterThan(LATE_MS_MAX);
    await runs.maintain();
    expect(runs.keysOf(partition)).toEqual([]);
  },
);

test('T13: tombstones that no run can list take turns, again and again', async () => {
  const runs = createSlowRuns();
  const later = { d: numberValue(1), n: numberValue(runs.clock.nowMs() + 24 * HOUR_MS) };
  for (const at of range(0, 200)) await runs.put('X', idOf(2 * at), later);
  const waiting = runs.keysOf('X');
  for (const _ of range(0, 2)) {
    for (const at of [1, 21, 201, 399]) await runs.put('X', idOf(at), { d: numberValue(1) });
    for (let run = 0; run < 25; run++)
      await runs.maintain(runs.openSlow({ partitions: /^X$/, itemMs: 500, itemsMax: 5 }).store);
    expect(runs.keysOf('X')).toEqual(waiting);
  }
});

test('T20: the sweep of markers continues in the next run, and leaves most of each to other work', async () => {
  const runs = createSlowRuns();
  for (const at of range(0, 500)) {
    const seenMs = at % 10 === 9 ? 1 : runs.clock.nowMs();
    await runs.put('marker.0', idOf(at), { g: { B: Uint8Array.of(1) }, t: numberValue(seenMs) });
  }
  for (const _ of range(0, 10)) {
    const { store } = runs.openSlow({ partitions: /^marker/, itemMs: 200, itemsMax: 5 });
    expect((await runs.maintain(store)).tookMs).toBeLessThan(RUN_MS / 2);
  }
  expect(runs.keysOf('marker.0')).toHaveLength(450);
});

test('PU14: wake-ups that do not fit in one list take turns', async () => {
  const runs = createSlowRuns();
  for (const at of range(0, 100)) await runs.put('W0', idOf(4 * at), { d: numberValue(1) });
  const list = async (): Promise<string[]> => {
    const { push } = runs.openSlow({ partitions: /^W/, itemsMax: 5 }).components;
    return (await runs.run(push.wakeUps(runs.clock.nowMs()))).map(({ streamId }) => streamId);
  };
  const listed = new Set<string>();
  for (const _ of range(0, 10)) {
    const ids = await list();
    expect(ids.length).toBeLessThanOrEqual(3 * 5);
    // The first instance may have had no time left to start them.
    expect(await list()).toEqual(ids);
    for (const id of ids) listed.add(id);
    await runs.run(runs.sleep(MINUTE_MS));
  }
  expect(listed.size).toBe(100);
});
