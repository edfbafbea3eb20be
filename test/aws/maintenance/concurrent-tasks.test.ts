import { expect, test } from 'vitest';
import { findDue, putDue } from '../../../lib/aws/maintenance/due-work.ts';
import { createSystemRandom } from '../../../lib/process/system-random.ts';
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
