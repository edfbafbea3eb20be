/** What a commit remembers after a conflict. */
import { expect, test } from 'vitest';
import { tailKey, wakeKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { idOf } from '../../support/batches.ts';

/** A writer whose next commit wakes the runner, and then meets `interference`. */
async function writerThatMeets(interference) {
  const other = openMemoryAws();
  const wakeUps = [];
  let beforeCommit = interference;
  const writer = other.another({
    table: (table) => ({
      ...table,
      async update(request, resend) {
        if (request.update.includes('#g = :generation')) wakeUps.push(request.key);
        if (request.update.includes('list_append(#r')) {
          await beforeCommit?.(other);
          beforeCommit = undefined;
        }
        return await table.update(request, resend);
      },
    }),
  });
  await createStream(other);
  await publish(other, append(['first']));
  await putRunnerToSleep(other, 2);
  return { writer, wakeUps };
}

function putRunnerToSleep({ table }, generation) {
  const values = { ':generation': { N: `${generation}` } };
  const update = 'SET #o = :generation, #q = :generation';
  return table.update({ key: tailKey(STREAM), update, values }, 'once');
}

test('a commit does not wake the same runner again after a conflict', async () => {
  const { writer, wakeUps } = await writerThatMeets(({ catalog }) =>
    catalog.saveSettings(STREAM_ID, { settings: { max_length: 9 }, expected: 1 }),
  );

  expect(await publish(writer, append(['second']))).toMatchObject([{ kind: 'stored', start: 1 }]);
  expect(wakeUps).toEqual([wakeKey(STREAM_ID)]);
});

test('a commit wakes a runner again that has gone back to sleep', async () => {
  const { writer, wakeUps } = await writerThatMeets((other) => putRunnerToSleep(other, 3));

  expect(await publish(writer, append(['second']))).toMatchObject([{ kind: 'stored', start: 1 }]);
  expect(wakeUps).toEqual([wakeKey(STREAM_ID), wakeKey(STREAM_ID)]);
});

test('a commit wakes the runner of a recreated stream that sleeps at the same generation', async () => {
  const { writer, wakeUps } = await writerThatMeets(async (other) => {
    await other.catalog.remove(STREAM, STREAM_ID);
    await other.catalog.create({ name: STREAM, streamId: idOf(2), settings: {}, createdMs: 1 });
    await putRunnerToSleep(other, 2);
  });

  expect(await publish(writer, append(['second']))).toMatchObject([{ kind: 'stored', start: 0 }]);
  expect(wakeUps).toEqual([wakeKey(STREAM_ID), wakeKey(idOf(2))]);
});
