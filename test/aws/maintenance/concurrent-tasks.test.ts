import { expect, test } from 'vitest';
import { findDue, putDue, scheduleRemoval } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { settle } from '../../support/manual-clock.ts';
import { range } from '../../support/read/read-steps.ts';

const idOf = (number) => number.toString(16).padStart(32, '0');

/** Tasks of deleted streams, each of which stops before it completes if `isStuck` says so. */
async function runUntilStuck(tasks, isStuck) {
  const { promise: resumed, resolve: resume } = Promise.withResolvers();
  const stuck = [];
  const store = openMemoryAws({
    table: (table) => ({
      ...table,
      async delete(request, repeat) {
        if (isStuck(request.key.s)) {
          stuck.push(request.key.s);
          await resumed;
        }
        return await table.delete(request, repeat);
      },
    }),
  });
  const context = { ...store, random: createSystemRandom() };
  for (const [dueMs, [kind, stream]] of tasks.entries())
    await putDue(context, { kind, streamId: idOf(stream), dueMs });
  const running = store.maintenance.run(new AbortController().signal);
  await settle();
  const seen = { stuck: stuck.length, due: await findDue(store.table, store.clock.nowMs()) };
  resume();
  expect(await running).toMatchObject({ done: tasks.length, failed: 0 });
  return seen;
}

test('a backlog of segments is worked on eight streams at a time, and delays no other kind', async () => {
  const segments = range(0, 20).map((stream) => ['segments', stream]);
  const { stuck, due } = await runUntilStuck(
    [...segments, ['removal', 20], ['express', 0]],
    (key) => key.includes('s'),
  );
  expect(stuck).toBe(8);
  expect(new Set(due.map(({ kind }) => kind))).toEqual(new Set(['segments']));
});

test('the tasks of one stream run in order', async () => {
  const tasks = [
    ['segments', 1],
    ['removal', 1],
    ['removal', 2],
  ];
  const { due } = await runUntilStuck(tasks, (key) => key.includes('s'));
  expect(due.map(({ streamId }) => streamId)).toEqual([idOf(1), idOf(1)]);
});

test('a lane finds new tasks while another one is stuck', async () => {
  const { promise: resumed, resolve: resume } = Promise.withResolvers();
  const add = (kind, stream) => putDue(context, { kind, streamId: idOf(stream), dueMs: stream });
  const store = openMemoryAws({
    table: (table) => ({
      ...table,
      async delete(request, repeat) {
        if (request.key.s.endsWith(idOf(1))) await resumed;
        if (request.key.s.endsWith(idOf(2))) await add('express', 3);
        return await table.delete(request, repeat);
      },
    }),
  });
  const context = { ...store, random: createSystemRandom() };
  await add('segments', 1);
  await add('express', 2);
  const running = store.maintenance.run(new AbortController().signal);
  await settle();
  expect(await findDue(store.table, store.clock.nowMs())).toMatchObject([{ kind: 'segments' }]);
  resume();
  expect(await running).toMatchObject({ done: 3 });
});

test('a backlog of more than a page does not hide a newer task of another kind', async () => {
  const store = openMemoryAws();
  const context = { ...store, random: createSystemRandom() };
  for (const dueMs of range(0, 2_100))
    await putDue(context, { kind: 'segments', streamId: idOf(1), dueMs });
  await putDue(context, { kind: 'express', streamId: idOf(1), dueMs: 3_000 });
  const table = { query: (request) => store.table.query({ ...request, limit: 1_000 }) };

  const due = await findDue(table, store.clock.nowMs());
  expect([due.length, due.at(-1).kind]).toEqual([2_001, 'express']);
});

test("the removals of different streams are spread over the hour, and a stream's coalesce", async () => {
  const store = openMemoryAws();
  const context = { ...store, random: createSystemRandom() };
  for (const stream of [0, 16 * 60_000, 16 * 60_000]) await scheduleRemoval(context, idOf(stream));

  const due = await findDue(store.table, 2 ** 47);
  expect(due.map(({ dueMs }) => dueMs % 3_600_000).sort()).toEqual([0, 60_000]);
  for (const { dueMs } of due)
    expect(dueMs - store.clock.nowMs()).toBeGreaterThanOrEqual(3_600_000);
});
