/** The limits that keep a release within its memory and DynamoDB's transactions (PROTOCOL R12). */
import { LRUCache } from 'lru-cache';
import { expect, test, vi } from 'vitest';
import { BulkIndex } from '../../../lib/stores/aws/delayed/bulk-index.ts';
import { withinLimits } from '../../../lib/stores/aws/delayed/list-due.ts';
import { range } from '../../support/read/read-steps.ts';
import { openShard } from './shard-steps.ts';

const timers = (count: number, kind: string) =>
  range(0, count).map(() => ({ message: { bytes: 10, target: { kind } } }));

test.for([
  ['messages', timers(9, 'stream'), { countMax: 4, bytesMax: 1e9 }, 4],
  ['bytes', timers(9, 'stream'), { countMax: 9, bytesMax: 35 }, 3],
  ['bytes, after its first message', timers(9, 'stream'), { countMax: 9, bytesMax: 1 }, 1],
  ['messages of exchanges', timers(2_001, 'exchange'), { countMax: 1e4, bytesMax: 1e9 }, 2_000],
])('L4: a list of due messages ends at its limit of %s', ([, due, limits, count]) => {
  expect(withinLimits(due, limits)).toHaveLength(count);
});

test('L4: a plan lists at most 1,000 single items', async () => {
  const shard = await openShard();
  for (const request of range(0, 112)) await shard.delay('a', range(9 * request, 9 * request + 9));

  const { told } = await shard.releaseAfter(2_000);

  expect(told.map(({ messages }) => messages)).toEqual([1_000, 8]);
});

test('L5: the indexes that a transaction deletes stay within its 4 MB', async () => {
  const shard = await openShard();
  for (const _ of range(0, 4)) await shard.delay('a', Array(10).fill(1));
  // Real indexes of this total size would take over 100,000 messages.
  const { set } = LRUCache.prototype;
  using _inflated = vi.spyOn(LRUCache.prototype, 'set').mockImplementation(function (...given) {
    const [, value] = given;
    if (value instanceof BulkIndex) Object.assign(value, { storedBytes: 1_100_000 });
    return set.apply(this, given);
  });
  const deleted = [];
  const transact = shard.table.transact.bind(shard.table);
  vi.spyOn(shard.table, 'transact').mockImplementation((steps, ...rest) => {
    deleted.push(steps.filter(({ kind, key }) => kind === 'delete' && key.s === 'i').length);
    return transact(steps, ...rest);
  });

  expect(await shard.releaseAfter(1)).toMatchObject({ released: 40 });
  expect(deleted.filter((count) => count > 0)).toEqual([2, 2]);
});
