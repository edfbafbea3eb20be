/** Super stream groups in the client library: a claim covers one partition, and a member covers all. */
import { describe, expect } from 'vitest';
import type { DeliveredMessage } from '../../../lib/client/work/received.ts';
import { clientOf } from '../../support/client/client-api.ts';
import { endWithTest, QUIET, work } from '../../support/client/client-group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { fill, publishKeys } from '../../support/groups/super-group-steps.ts';
import { declareSuper } from '../../support/super-streams/super-stream-steps.ts';

const positionsOf = (messages: readonly DeliveredMessage[]) =>
  messages.map(({ partition, offset }) => `${partition}/${offset}`).toSorted();

describe.each(STORES)('a group of a super stream, in %s', (store) => {
  const test = groupTest(store);

  test('SS6: shares its partitions between two members', async ({ api }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    for (const partition of [0, 1, 2]) await fill(api, partition, 4);
    const group = clientOf(api).group({ superStream: 'o', name: 'g' });
    await group.declare({ ...QUIET, mode: 'single_active' });
    const ending = endWithTest();
    const seen: DeliveredMessage[] = [];
    const handler = (message: DeliveredMessage) => {
      seen.push(message);
      if (seen.length === 12) ending.abort();
    };
    const options = { max: 3, signal: ending.signal };
    await Promise.all(['ada', 'bo'].map((member) => group.work(handler, { member, ...options })));

    const all = [0, 1, 2].flatMap((partition) => [0, 1, 2, 3].map((at) => `${partition}/${at}`));
    expect(positionsOf(seen)).toEqual(all);
    expect(await group.describe()).toMatchObject({
      lag: { messages: 0 },
      inflight: 0,
      members: [],
    });
  });

  test('SS6 S13: keeps per-key order, and lists dead messages across partitions', async ({
    api,
  }) => {
    await declareSuper(api, 'o', { partitions: 3 });
    await publishKeys(api, ['hello1', 'hello2', 'hello4', 'hello1', 'hello2', 'hello4']);
    const group = clientOf(api).group({ superStream: 'o', name: 'g' });
    await group.declare({ ...QUIET, ordering: 'key', maxAttempts: 1 });
    const handler = ({ partition }: DeliveredMessage) => {
      if (partition !== 1) throw new Error('no');
    };
    const seen = await work(group, { count: 6, handler });

    expect(positionsOf(seen)).toEqual(['0/0', '0/1', '1/0', '1/1', '2/0', '2/1']);
    const dead = await Array.fromAsync(group.deliveries({ status: 'dead' }));
    expect(dead.map(({ partition, offset }) => [partition, offset])).toEqual([
      [0, 0],
      [0, 1],
      [2, 0],
      [2, 1],
    ]);
    expect(await group.redrive({ reason: 'no' })).toBe(4);
    expect(positionsOf(await work(group, { count: 4 }))).toEqual(['0/0', '0/1', '2/0', '2/1']);
  });
});
