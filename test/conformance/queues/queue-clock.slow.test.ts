/** Queues after a clock was a day ahead and has been corrected. */
import { describe, expect, onTestFinished, test as plainTest, vi } from 'vitest';
import { createClockCheck } from '../../../lib/services/scheduled/deadline-loop.ts';
import { createApi } from '../../support/api.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { deadTo, elapse, expiring, newQueue } from '../../support/queues/queue-steps.ts';

const DAY_MS = 86_400_000;

const step = ({ clock }, ms: number) => clock.set(clock.nowMs() + ms);

async function publishAhead(api, queue, message) {
  step(api, DAY_MS);
  await queue.publish(message);
  await api.expire();
  step(api, -DAY_MS);
}

describe.each(STORES)('after a corrected clock, in %s', (store) => {
  const test = groupTest(store);

  test.for([
    ['message_ttl', { message_ttl: '2s' }, (text) => text],
    ['expiration', {}, (text) => expiring(text, 2_000)],
  ])(
    'Q6 O18: %s counts from the arrival, without a reader',
    async ([, settings, message], { api }) => {
      const dead = await newQueue(api, 'dead');
      const queue = await newQueue(api, 'q', { ...settings, ...deadTo('dead') });
      await publishAhead(api, queue, message('ahead'));
      await queue.publish(message('a'));
      await elapse(api, 1_500);
      await queue.publish(message('b'));

      await elapse(api, 499);
      expect(await dead.texts()).toEqual([]);
      await elapse(api, 100);
      expect(await dead.texts()).toEqual(['ahead', 'a']);
      expect(await queue.texts()).toEqual(['b']);
      await elapse(api, 1_500);
      expect(await dead.texts()).toEqual(['ahead', 'a', 'b']);
      expect(api.warnings).toEqual([{ event: 'timestamp_ahead', stream: 'q', ahead_ms: DAY_MS }]);
    },
  );

  test('Q6: many arrivals expire a little late, and never early', async ({ api }) => {
    const queue = await newQueue(api, 'q', { message_ttl: '60s' });
    await publishAhead(api, queue, 'ahead');
    for (let second = 0; second < 150; second++) {
      await queue.publish('m');
      await elapse(api, 1_000);
      if (second < 60) continue;
      const { depth } = await queue.describe();
      expect(depth).toBeGreaterThanOrEqual(59);
      expect(depth).toBeLessThanOrEqual(66);
    }
  });

  test('Q6: a clock that was briefly behind makes nothing expire early', async ({ api }) => {
    const queue = await newQueue(api, 'q', { message_ttl: '1h' });
    await queue.publish('a');
    step(api, -DAY_MS);
    await queue.publish('b');
    step(api, DAY_MS);
    await elapse(api, 3_599_999);
    expect(await queue.texts()).toEqual(['a', 'b']);
  });

  test('Q10: storage is still reclaimed', async ({ api }) => {
    const queue = await newQueue(api, 'q');
    for (const ms of [DAY_MS, -DAY_MS]) {
      step(api, ms);
      await queue.publish('m');
      await queue.post('ack', { claim: (await queue.receive()).claim });
      await elapse(api, 30_000);
      expect(await queue.describe()).toMatchObject({ retained_bytes: 0 });
    }
  });
});

plainTest('O18: a server logs each step of its clock once', async () => {
  const { clock, components, close } = createApi();
  onTestFinished(close);
  const warn = vi.fn();
  const check = createClockCheck({ components, telemetry: { warn } });
  for (const ms of [0, 500, -3_600_000, 0, 5_000]) {
    await clock.advance(60_000);
    step({ clock }, ms);
    check();
  }
  expect(warn.mock.calls).toEqual(
    [-3_600_000, 5_000].map((step_ms) => ['clock_stepped', { step_ms }]),
  );
});
