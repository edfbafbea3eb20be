import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { storesOr } from '../../support/full-run.ts';
import { elapse, textsIn, urgent } from '../../support/queues/queue-steps.ts';
import { queueWith } from './retry-steps.ts';

fileInProcess('its hand on the clock');

/** Publishes, compares a receive with the model, and acknowledges or delays each message. */
async function checkReceive(queue, model, { priorities, max, delaysS, nowMs }) {
  const { waiting } = model;
  if (priorities.length > 0) await queue.publish(...priorities.map((one) => urgent('m', one)));
  for (const priority of priorities) waiting.set(model.next++, { priority, dueMs: 0 });
  const due = [...waiting].filter(([, { dueMs }]) => dueMs <= nowMs);
  due.sort(([a, x], [b, y]) => y.priority - x.priority || a - b);
  const { claim, messages } = await queue.receive({ max });
  expect(messages.map(({ offset }) => offset)).toEqual(due.slice(0, max).map(([at]) => at));
  for (const [at, { offset }] of messages.entries()) {
    const [settlement, delay] = [{ claim, offsets: [offset] }, 3_000 * (delaysS[at] - 1)];
    waiting.get(offset).dueMs = nowMs + delay;
    if (delay < 0) waiting.delete(offset);
    await (delay < 0
      ? queue.post('ack', settlement)
      : queue.post('nack', { ...settlement, delay }));
  }
}

describe.each(storesOr('aws'))('%s', (store) => {
  test('Q12: a retry keeps its priority, behind any number of earlier retries', async () => {
    const { api, queue, fail } = await queueWith({ store }, { max_priority: 9 });
    await queue.publish(...Array(70).fill(urgent('low', 1)));
    for (let at = 0; at < 70; at++) await fail({ delay: 1_000 + at });
    await queue.publish(urgent('high', 9), urgent('mid', 5));
    await fail({ delay: '2s' });

    await elapse(api, 2_000);

    expect(textsIn(await queue.receive({ max: 3 }))).toEqual(['high', 'mid', 'low']);
  });

  test('Q12: receives follow priority and offset among the messages that are due', async () => {
    const step = fc.record({
      priorities: fc.array(fc.nat(2), { maxLength: 12 }),
      max: fc.integer({ min: 1, max: 4 }),
      delaysS: fc.array(fc.nat(6), { minLength: 4, maxLength: 4 }),
      passS: fc.nat(1),
    });
    const property = fc.asyncProperty(
      fc.array(step, { minLength: 40, maxLength: 40 }),
      async (steps) => {
        const { api, queue } = await queueWith({ store }, { max_priority: 2 });
        const model = { waiting: new Map(), next: 0 };
        for (const one of steps) {
          await checkReceive(queue, model, { ...one, nowMs: api.clock.nowMs() });
          await elapse(api, 1_000 * one.passS);
        }
        expect((await queue.describe()).depth).toBe(model.waiting.size);
      },
    );
    await fc.assert(property, { seed: 12, numRuns: 3, endOnFailure: true });
  });
});
