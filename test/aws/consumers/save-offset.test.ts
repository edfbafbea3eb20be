/** Offset writes that reach the table late, or come from a process whose clock is behind (PROTOCOL R16). */
import { expect, test } from 'vitest';
import { readerGeneration } from '../../../lib/core/consumers/stored-offset.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at, batchOf, consumerName } from '../../support/batches.ts';

const NAME = consumerName('billing');
const KINDS = ['advance', 'set'];

/** The consumer is at offset 2 since time 100. `copies` sends each later update again. */
async function open() {
  const first = openMemoryAws();
  await createStream(first);
  await publish(first, append(batchOf(...'xxxxxxxxx')));
  const copies = [];
  const { consumers, log } = first.another({
    table: (table) => ({
      ...table,
      async update(...request) {
        copies.push(() => table.update(...request));
        return await table.update(...request);
      },
    }),
  });
  await log.tail(STREAM);
  const save = (kind, next, nowMs) =>
    consumers.save(STREAM_ID, NAME, { kind, next: at(next), nowMs });
  await save('set', 2, 100);
  copies.length = 0;
  return { first, consumers, copies, save, load: () => consumers.load(STREAM_ID, NAME) };
}

test.each(KINDS)('C1: a late %s does not undo a rewind', async (kind) => {
  const { copies, save, load } = await open();
  await save(kind, 8, 101);
  await save('set', 0, 100);
  await copies[0]();

  expect(await load()).toMatchObject({ next: 0 });
});

test.each(KINDS)('C1: a late %s does not move a consumer that started again', async (kind) => {
  const { consumers, copies, save, load } = await open();
  await save(kind, 8, 101);
  await consumers.remove(STREAM_ID, NAME);
  await save('advance', 1, 100);
  await copies[0]();

  expect(await load()).toMatchObject({ next: 1 });
});

test.each([
  { kind: 'advance', next: 5, nowMs: 100, stored: 5, updates: 1 },
  { kind: 'advance', next: 5, nowMs: 99, stored: 5, updates: 1 },
  { kind: 'advance', next: 2, nowMs: 99, stored: 2, updates: 1 },
  { kind: 'advance', next: 1, nowMs: 101, stored: 2, updates: 1 },
  { kind: 'set', next: 1, nowMs: 100, stored: 1, updates: 1 },
  { kind: 'set', next: 1, nowMs: 99, stored: 1, updates: 1 },
])(
  'C1: $kind to $next at time $nowMs stores $stored with $updates updates',
  async ({ kind, next, nowMs, stored, updates }) => {
    const { copies, save, load } = await open();

    expect(await save(kind, next, nowMs)).toMatchObject({ stored: { next: stored } });
    expect(await load()).toMatchObject({ next: stored });
    expect(copies).toHaveLength(updates);
  },
);

test('C8: a set is a rewind if another instance has advanced the offset past it', async () => {
  const { first, save } = await open();
  const { stored } = await first.consumers.save(STREAM_ID, NAME, {
    kind: 'advance',
    next: 8,
    nowMs: 100,
  });

  expect(await save('set', 5, 100)).toMatchObject({ isRewind: true });
  const commit = { kind: 'advance', next: 9, nowMs: 100, generation: stored.generation };
  for (const _cache of ['outdated', 'current'])
    expect(await first.consumers.save(STREAM_ID, NAME, commit)).toMatchObject({
      kind: 'stale',
      stored: { next: 5 },
    });
});

test('C8: a commit takes one update although another instance stored the previous one', async () => {
  const { first, consumers, copies } = await open();
  const commit = { kind: 'advance', next: 5, nowMs: 100 };
  const { stored } = await first.consumers.save(STREAM_ID, NAME, commit);
  const generation = readerGeneration(stored);

  expect(await consumers.save(STREAM_ID, NAME, { ...commit, next: 8, generation })).toMatchObject({
    stored: { next: 8 },
  });
  expect(copies).toHaveLength(1);
});

test('C1: concurrent sets all succeed, with at most three updates each', async () => {
  const { copies, save, load } = await open();
  await Promise.all(Array.from({ length: 100 }, () => save('set', 7, 100)));

  expect(await load()).toMatchObject({ next: 7 });
  expect(copies.length).toBeLessThanOrEqual(300);
});
