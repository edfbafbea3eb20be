/** A queue's TTL costs no write per receive, and the messages that this leaves unindexed still expire. */
import { expect, vi } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { deadTo, expiring, newQueue, textsIn, urgent } from '../../support/queues/queue-steps.ts';

const test = inProcess('its hand on the clock');

const many = (length) => Array.from({ length }, (_, index) => `m${index}`);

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

test('Q6: a sweep does not index a message that expires after an earlier one', async ({ api }) => {
  const dead = await newQueue(api, 'dead');
  const queue = await newQueue(api, 'q', { message_ttl: '10s', ...deadTo('dead') });
  await queue.publish('old');
  await queue.describe();
  await api.clock.advance(1_000);
  await queue.publish('new');
  const change = vi.spyOn(api.components.groups, 'change');

  await queue.describe();

  expect(change).not.toHaveBeenCalled();
  for (const [ms, texts] of [
    [9_000, ['old']],
    [1_000, ['old', 'new']],
  ]) {
    await api.clock.advance(ms);
    await api.expire();
    expect(await dead.texts()).toEqual(texts);
  }
});

test('Q6: a sweep that passes its deadline delivers no expired message', async ({ api }) => {
  const queue = await newQueue(api, 'q', { message_ttl: '10s' });
  await queue.publish(...many(200));
  await queue.post('ack', { claim: (await queue.receive({ max: 100 })).claim });
  await api.clock.advance(1_000);
  await queue.publish('new');
  await api.clock.advance(20_000);
  const { sweeps } = api.components;
  const run = sweeps.run.bind(sweeps);
  vi.spyOn(sweeps, 'run').mockImplementationOnce(async (...args) => {
    await api.clock.advance(800);
    return await run(...args);
  });

  expect(textsIn(await queue.receive())).toEqual([]);
});

test('Q6: a message expires on time after the clock has stepped back twice', async ({ api }) => {
  const queue = await newQueue(api, 'q', { message_ttl: '10s' });
  await queue.publish('a');
  for (const text of ['b', 'c']) {
    api.clock.set(api.clock.nowMs() - 3_600_000);
    await queue.publish(text);
  }
  await api.clock.advance(60_000);
  await api.expire();

  expect(textsIn(await queue.receive({ max: 10 }))).not.toContain('c');
});

test('Q6: a first expiration costs the same writes behind any backlog', async ({ api }) => {
  const change = vi.spyOn(api.components.groups, 'change');
  async function writesBehind(thousands) {
    const queue = await newQueue(api, `q${thousands}`, { message_ttl: '1D' });
    for (let left = thousands; left > 0; left--) await queue.publish(...many(1_000));
    await queue.describe();
    change.mockClear();
    await queue.publish(expiring('x', '1000'));
    return change.mock.calls.length;
  }

  expect(await writesBehind(6)).toBe(await writesBehind(2));
});

test('Q6: an expired message is not delivered, even if no check has indexed it', async ({
  api,
}) => {
  const queue = await newQueue(api, 'q', { message_ttl: '1h' });
  await queue.publish('a');
  await queue.post('ack', { claim: (await queue.receive()).claim });
  await api.clock.advance(3_600_000);
  await api.expire();
  await queue.publish('b');
  await api.clock.advance(3_600_000);
  expect(textsIn(await queue.receive())).toEqual([]);
});

test.for([
  [{}, expiring('b', '600000'), ['a']],
  [{ max_priority: 5 }, urgent('b', 5), ['b', 'a']],
])(
  'Q6: beside a TTL, a receive still sees expirations and priorities: %j',
  async ([settings, message, texts], { api }) => {
    const queue = await newQueue(api, 'q', { message_ttl: '1D', ...settings });
    await queue.publish(message.properties.expiration ? expiring('a', '9000000') : 'a');
    await queue.describe();
    await queue.publish(message);
    await api.clock.advance(600_000);
    expect(textsIn(await queue.receive({ max: 2 }))).toEqual(texts);
  },
);
