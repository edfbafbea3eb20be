/** How much a run of maintenance does at once. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { putDue } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { createPageTurns, withPageTurns } from '../../../lib/stores/aws/maintenance/page-turns.ts';
import { PAGE_ITEMS } from '../../../lib/stores/aws/segments/step-budget.ts';
import { createFleet } from '../../bench/simulated-aws/fleet.ts';
import { batchOf } from '../../support/batches.ts';
import { range } from '../../support/read/read-steps.ts';

const STREAMS = range(0, 12).map((at) => `s${at}`);
const HOUR_MS = 3_600_000;
const { signal } = new AbortController();

/** Each stream has enough publishes for an index item, and a removal that is due. */
async function fleetWithBacklog(settings: object) {
  const fleet = createFleet(1);
  const { setUp, table, clock } = fleet;
  for (const stream of STREAMS) {
    await fleet.run(declareStream(setUp, stream, settings));
    for (const _ of range(0, 40))
      await fleet.run(publishMessages(setUp, { stream, batch: batchOf('m') }));
    const { streamId } = await setUp.log.tail(stream);
    await putDue({ ...setUp, table }, { kind: 'removal', streamId, dueMs: clock.nowMs() });
  }
  await fleet.run(fleet.sleep(3 * HOUR_MS));
  return fleet;
}

test('removals read four long pages at once', async () => {
  const fleet = await fleetWithBacklog({});
  let reading = 0;
  let most = 0;
  const query = async (request) => {
    if (request.limit === PAGE_ITEMS) {
      most = Math.max(most, ++reading);
      await fleet.sleep(100);
      reading--;
    }
    return await fleet.table.query(request);
  };
  const { store } = fleet.open({ table: { ...fleet.table, query }, objects: fleet.objects });

  expect(await fleet.run(store.maintenance.run(signal))).toMatchObject({ failed: 0, overdueMs: 0 });
  expect(most).toBe(4);
});

test('a page that fails does not fail the next', async () => {
  const query = async ({ k }) =>
    k === 'bad' ? Promise.reject(new Error('throttled')) : { items: [] };
  const table = withPageTurns({ query }, createPageTurns());

  await expect(table.query({ k: 'bad' })).rejects.toThrow('throttled');
  await turn();
  expect(await table.query({ k: 'good' })).toEqual({ items: [] });
});

test.each([
  [1_769, STREAMS.length],
  [512, 4],
])('DR7: at %i MB, %i of twelve streams are flushed at once', async (memoryMb, expected) => {
  const fleet = await fleetWithBacklog({ storage_class: 'express' });
  const beganMs = fleet.clock.nowMs();
  const first = new Set<string>();
  const put = async (name: string, bytes: Uint8Array) => {
    const [, streamId, kind] = name.split('/');
    if (kind === 'c' && fleet.clock.nowMs() === beganMs) first.add(streamId);
    await fleet.sleep(100);
    await fleet.objects.put(name, bytes);
  };
  const { store } = fleet.open({
    table: fleet.table,
    objects: { ...fleet.objects, put },
    memoryMb,
  });

  expect(await fleet.run(store.maintenance.run(signal))).toMatchObject({ failed: 0, overdueMs: 0 });
  expect(first.size).toBe(expected);
});
