/** Offset writes that reach the table late, or come from a process whose clock is behind (PROTOCOL R16). */
import { expect, test } from 'vitest';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at, batchOf, consumerName } from '../../support/batches.ts';

const NAME = consumerName('billing');
const KINDS = ['advance', 'set'];

/** The consumer is at offset 2 since time 100. `copies` sends each later update again. */
async function open(beforeUpdate = async () => {}) {
  const first = openMemoryAws();
  await createStream(first);
  await publish(first, append(batchOf(...'xxxxxxxxx')));
  const copies = [];
  const { consumers, log } = first.another({
    table: (table) => ({
      ...table,
      async update(...request) {
        copies.push(() => table.update(...request));
        await beforeUpdate(copies.length, request[1]);
        return await table.update(...request);
      },
    }),
  });
  await log.tail(STREAM);
  const save = (kind, next, nowMs) =>
    consumers.save(STREAM_ID, NAME, { kind, next: at(next), nowMs });
  await save('set', 2, 100);
  copies.length = 0;
  return { consumers, copies, save, load: () => consumers.load(STREAM_ID, NAME) };
}

test.each(KINDS)('C1: a late %s does not undo a rewind', async (kind) => {
  const { copies, save, load } = await open();
  await save(kind, 8, 101);
  await save('set', 0, 102);
  await copies[0]();

  expect(await load()).toEqual({ next: 0, writtenMs: 102 });
});

test.each(KINDS)('C1: a late %s does not move a consumer that started again', async (kind) => {
  const { consumers, copies, save, load } = await open();
  await save(kind, 8, 101);
  await consumers.remove(STREAM_ID, NAME);
  await save('advance', 1, 102);
  await copies[0]();

  expect(await load()).toEqual({ next: 1, writtenMs: 102 });
});

test.each([
  { kind: 'advance', next: 5, nowMs: 100, stored: 5, updates: 1 },
  { kind: 'advance', next: 5, nowMs: 99, stored: 5, updates: 2 },
  { kind: 'advance', next: 2, nowMs: 99, stored: 2, updates: 1 },
  { kind: 'advance', next: 1, nowMs: 101, stored: 2, updates: 1 },
  { kind: 'set', next: 1, nowMs: 100, stored: 1, updates: 1 },
  { kind: 'set', next: 1, nowMs: 99, stored: 1, updates: 2 },
])(
  'C1: $kind to $next at time $nowMs stores $stored with $updates updates',
  async ({ kind, next, nowMs, stored, updates }) => {
    const { copies, save, load } = await open();

    expect(await save(kind, next, nowMs)).toMatchObject({ stored: { next: stored } });
    expect(await load()).toMatchObject({ next: stored });
    expect(copies).toHaveLength(updates);
  },
);

test('C1: the second update of an acknowledgement does not lower the offset', async () => {
  const { save, load } = await open((count) => count === 2 && save('advance', 9, 101));
  await save('advance', 8, 99);

  expect(await load()).toMatchObject({ next: 9 });
});

test('an overwrite is never resent', async () => {
  const policies = new Set();
  const { save } = await open((_, policy) => policies.add(policy));
  await save('set', 1, 99);

  expect([...policies]).toEqual(['once']);
});
