import { expect } from 'vitest';
import { deadTo, newQueue } from '../../support/queues/queue-steps.ts';
import { fullQueues, timed } from './dead-letter-steps.ts';

timed('DL8: one publish moves a chain of 200 full queues', async ({ api }) => {
  const chain = await fullQueues(api, 200, (n) => n + 1);
  await chain[0]?.publish('new');
  expect(await chain[199]?.texts()).toEqual(['m198']);
  expect(await chain[1]?.texts()).toEqual(['m0']);
});

timed('DL8: two queues reject 10,000 messages to each other', async ({ api }) => {
  const both = [await newQueue(api, 'a', deadTo('b')), await newQueue(api, 'b', deadTo('a'))];
  for (const q of both) await q.publish(...Array(10_000).fill('m'));
  for (const q of both) expect(await q.nack(false, 10_000)).toHaveLength(10_000);
  for (const q of both) expect(await q.describe()).toMatchObject({ depth: 10_000, dropped: 0 });
});
