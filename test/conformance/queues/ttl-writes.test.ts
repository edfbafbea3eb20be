/** A queue's TTL costs no write per receive, and the messages that this leaves unindexed still expire. */
import { expect, vi } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { deadTo, expiring, newQueue, textsIn } from '../../support/queues/queue-steps.ts';

const test = inProcess('its hand on the clock');

async function busyQueue(api) {
  const dead = await newQueue(api, 'dead');
  const queue = await newQueue(api, 'q', { message_ttl: '10s', ...deadTo('dead') });
  await queue.publish('first');
  await queue.post('ack', { claim: (await queue.receive()).claim });
  await api.clock.advance(1_000);
  return { queue, dead };
}

test('Q6: a receive under a TTL writes once, and its messages expire on time', async ({ api }) => {
  const { queue, dead } = await busyQueue(api);
  const change = vi.spyOn(api.components.groups, 'change');
  await queue.publish('held', 'waiting');
  const { claim } = await queue.receive({ max: 1 });
  expect(change).toHaveBeenCalledTimes(1);
  for (const [ms, texts] of [
    [9_000, []],
    [1_000, ['waiting']],
  ]) {
    await api.clock.advance(ms);
    await api.expire();
    expect(await dead.texts()).toEqual(texts);
  }
  await queue.post('nack', { claim });
  expect(await dead.texts()).toEqual(['waiting', 'held']);
});

test.for([
  ['a', 10_000],
  [expiring('a', '5'), 5],
])(
  'Q6: %j is not delivered after %i ms, even if no check has run',
  async ([message, ms], { api }) => {
    const { queue } = await busyQueue(api);
    await queue.publish(message);
    await api.clock.advance(ms);
    expect(textsIn(await queue.receive())).toEqual([]);
  },
);
