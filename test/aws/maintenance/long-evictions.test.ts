/** Eviction from streams whose stored offsets take long to read. */
import { expect, test } from 'vitest';
import { numberValue } from '../../../lib/stores/aws/shared/attribute.ts';
import { idOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';
import { createSlowRuns, HOUR_MS, MINUTE_MS } from './slow-runs.ts';

const ID = idOf(8);
const OFFSETS = `O${ID}`;
const COUNT = 6_000;

async function withOffsetsAtLimit() {
  const runs = createSlowRuns();
  await runs.create('s', ID, { consumer_limit: COUNT });
  for (const at of range(0, COUNT))
    await runs.put(OFFSETS, `=${idOf(at)}`, { o: numberValue(0), m: numberValue(COUNT - at) });
  await runs.put(OFFSETS, '!', { c: numberValue(COUNT) });
  await runs.setUp.log.tail('s');
  return {
    ...runs,
    add: (name: string) =>
      runs.setUp.consumers.save(ID, name, { kind: 'set', next: 0, nowMs: runs.clock.nowMs() }),
    count: (): number => runs.keysOf(OFFSETS).length - 1,
    readingFor: (ms: number) => runs.openSlow({ partitions: /^O/, itemMs: ms / COUNT }).store,
  };
}

test('C6: offsets that no run can read are all kept, and are read again only in the next hour', async () => {
  const runs = await withOffsetsAtLimit();
  const store = runs.readingFor(75_000);
  await runs.add('a');
  await runs.maintain(store);
  expect(runs.seen.errors).toEqual([expect.stringContaining('consumer_limit is not enforced')]);
  await runs.add('b');
  expect((await runs.maintain(store)).tookMs).toBe(0);
  expect(runs.count()).toBe(COUNT + 2);

  await runs.run(runs.sleep(HOUR_MS));
  await runs.maintain();
  expect(runs.count()).toBe(COUNT);
});

test('C6: eviction keeps up with new consumers that add tasks faster than it reads the offsets', async () => {
  const runs = await withOffsetsAtLimit();
  for (const at of range(0, 60)) runs.clock.alarm(at * 5_000, () => void runs.add(`new${at}`));
  for (const _ of range(0, 7))
    expect((await runs.maintain(runs.readingFor(20_000))).overdueMs).toBeLessThan(MINUTE_MS);
  expect(runs.count()).toBe(COUNT);
});

test('C6: retention does not wait for the eviction that a lower limit causes', async () => {
  const runs = await withOffsetsAtLimit();
  const settings = { consumer_limit: COUNT - 1 };
  await runs.setUp.catalog.saveSettings(ID, { settings, expected: 1 });
  await runs.run(runs.sleep(MINUTE_MS));
  const taskKinds = (): string[] => runs.keysOf('D0').map((key) => key.charAt(12));
  expect(taskKinds()).toEqual(['s']);

  await runs.maintain(runs.readingFor(HOUR_MS));
  expect(taskKinds()).toEqual(['o']);
  await runs.maintain();
  expect(runs.count()).toBe(COUNT - 1);
});

test.each([
  ['45 s in a function', 45_000, {}],
  ['two minutes on a server', 2 * MINUTE_MS, { maintainEveryMs: MINUTE_MS }],
])('C6: the read of the offsets may take %s', async (_, ms, options) => {
  const runs = await withOffsetsAtLimit();
  await runs.add('a');
  const { store } = runs.openSlow({ partitions: /^O/, itemMs: ms / COUNT }, options);
  await runs.run(store.maintenance.run(new AbortController().signal));
  expect(runs.count()).toBe(COUNT);
});
