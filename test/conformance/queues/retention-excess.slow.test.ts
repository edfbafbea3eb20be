/** The storage that a queue's oldest unsettled message keeps, and its release beside waiting dead letters. */
import { describe, expect, vi } from 'vitest';
import { diskFullError } from '../../../lib/ports/store-error.ts';
import { expireLeases } from '../../../lib/services/groups/expire-leases.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { metricValue } from '../../support/http/metric-values.ts';
import { elapse, newQueue, ok } from '../../support/queues/queue-steps.ts';

/** A segment of a queue ends after a day. */
const DAY_MS = 86_400_000 + 1_000;
const JOB = 'x'.repeat(100);

async function excessOf(api) {
  return (await ok(api, 'GET /v1/queues/q/retention')).excess;
}

async function finishJobNextDay(api, queue) {
  await api.clock.advance(DAY_MS);
  await queue.publish(JOB);
  await queue.post('ack', { claim: (await queue.receive()).claim });
}

async function postponeFirst(api, settings) {
  const queue = await newQueue(api, 'q', settings);
  await queue.publish(JOB);
  await queue.post('nack', { claim: (await queue.receive()).claim, delay: '7D' });
  return queue;
}

describe.each(STORES)('on the %s store', (store) => {
  const test = groupTest(store);

  test('Q16: an excess needs more than two segments, and more than twice the limit', async ({
    api,
  }) => {
    const queue = await postponeFirst(api, { max_length_bytes: 200 });
    for (let day = 0; day < 3; day++) await finishJobNextDay(api, queue);
    expect(await excessOf(api)).toBeUndefined();

    await finishJobNextDay(api, queue);

    expect(await excessOf(api)).toMatchObject({
      setting: 'max_length_bytes',
      limit: 200,
      actual: 500,
      messages: [{ offset: 0, waits_for: 'retry' }],
    });
    expect((await excessOf(api)).messages[0]).not.toHaveProperty('group');
    const gauge = 'varve_queue_retention_held_seconds{queue="q"}';
    expect(await metricValue(api, gauge)).toBe((4 * DAY_MS) / 1_000);
  });

  test('Q16: two segments are no excess', async ({ api }) => {
    const queue = await postponeFirst(api, { max_length_bytes: 200 });
    for (let jobs = 0; jobs < 5; jobs++) {
      await queue.publish(JOB);
      await queue.post('ack', { claim: (await queue.receive()).claim });
    }
    await finishJobNextDay(api, queue);
    expect(await queue.describe()).toMatchObject({ retained_bytes: 700 });
    expect(await excessOf(api)).toBeUndefined();
  });

  test('Q16: storage that only awaits the next check is no excess', async ({ api }) => {
    const queue = await newQueue(api, 'q', { max_length_bytes: 100 });
    for (let day = 0; day < 4; day++) await finishJobNextDay(api, queue);
    await queue.publish(JOB);
    expect(await queue.describe()).toMatchObject({ retained_bytes: 500 });
    expect(await excessOf(api)).toBeUndefined();
  });

  test('FD28: a dead letter that cannot be stored stops no trim, and is tried every second', async ({
    api,
  }) => {
    const dead = await newQueue(api, 'dead');
    const queue = await newQueue(api, 'q', { dead_letter_queue: 'dead' });
    await finishJobNextDay(api, queue);
    await api.clock.advance(DAY_MS);
    await queue.publish('last');
    const submit = vi.spyOn(api.components.appends, 'submit');
    submit.mockRejectedValue(diskFullError('full'));
    await queue.nack(false);

    for (let second = 0; second < 70; second++) {
      await api.clock.advance(1_000);
      await expireLeases(api.components, api.clock.nowMs() + 1, new AbortController().signal);
    }

    expect(await queue.describe()).toMatchObject({ dead_lettering: 1, retained_bytes: 4 });
    const logged = api.errors.splice(0).filter(({ event }) => event === 'leases_failed');
    expect(logged.length).toBeGreaterThan(0);
    // The schedule of a failed check has at most seven times in 70 s.
    expect(logged.length).toBeLessThanOrEqual(7);
    submit.mockRestore();
    await elapse(api, 1_000);
    expect(await dead.texts()).toEqual(['last']);
  });

  test('FD30: a store without a disk is never full', async ({ api }) => {
    expect(await ok(api, 'GET /v1/disk')).toEqual({
      refuses_publishes: false,
      needed_bytes: 0,
      dead_letters: 0,
      complete: true,
    });
  });
});
