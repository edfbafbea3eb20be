/** What ends the waits of a failing target, and what does not. */
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import {
  BUSY,
  DONE,
  FAILED,
  failing,
  GROUP,
  HOOK,
  pushing,
  QUEUE,
} from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

const MINUTE = 60_000;
const TIMEOUT = { kind: 'failed', code: 'timeout' };
const many = (text, count) => Array(count).fill(text);

describe.each([
  ['embedded', GROUP],
  ['aws', QUEUE],
])('on the %s store, %s', (store, path) => {
  const finished = path === QUEUE ? { depth: 0 } : { lag: { messages: 0 }, ready: 0 };

  async function target(handler, settings = {}) {
    const push = Object.assign(pushing({ store }), { handler });
    await push.declare(path, { max_attempts: 2, ...settings });
    await push.request(`PUT ${path}/push`, { ...HOOK, batch_size: 1 });
    await push.pass(500);
    /** The calls of the next half second. */
    async function callsAfter(act) {
      push.calls.length = 0;
      await act();
      await push.pass(500, 5);
      return push.texts();
    }
    const resume = () => push.request(`PATCH ${path}/push`, { paused: false });
    return Object.assign(push, { callsAfter, resume });
  }

  /** Ends just after a probe, when the next is at least 14 s away. */
  async function probed() {
    const push = await target(() => FAILED);
    await push.publish(path, ...many('a', 20));
    await push.pass(1_000, 10);
    await push.pass(MINUTE, 1_000);
    for (push.calls.length = 0; push.calls.length === 0;) await push.pass(500, 500);
    return push;
  }

  /** The messages are refused for over half a minute, between successes. */
  async function withSuspects(count, lastResult = () => BUSY) {
    const push = await target(() => DONE);
    const refusals = new Map();
    push.handler = (call) => {
      if (call.texts[0] === 'good') return DONE;
      refusals.set(call.offsets[0], (refusals.get(call.offsets[0]) ?? 0) + 1);
      return refusals.get(call.offsets[0]) < 5 ? BUSY : lastResult(call);
    };
    for (let step = 0; step < 200; step++) {
      await push.publish(path, 'good', ...many('bad', Number(step < count)));
      await push.pass(100);
    }
    return Object.assign(push, { handler: () => DONE });
  }

  test('PU17: the probes outlast the death of all messages', async () => {
    const push = await probed();
    await push.pass(10 * MINUTE, 10_000);
    expect(await push.request(`GET ${path}`)).toMatchObject(finished);

    expect(await push.callsAfter(() => push.publish(path, ...many('b', 9)))).toEqual(['b']);
  });

  test('PU24: a resume before the repair costs one probe, and one after it delivers everything', async () => {
    const push = await probed();
    expect(await push.callsAfter(push.resume)).toEqual(['a']);
    expect((await push.request(`GET ${path}/push`)).status).toHaveProperty('failing_since');

    push.handler = () => DONE;
    expect((await push.callsAfter(push.resume)).length).toBeGreaterThan(5);
    expect(await push.request(`GET ${path}`)).toMatchObject(finished);
  });

  test.each([1, 50])('PU24: a resume ends the waits of %i suspects', async (count) => {
    const push = await withSuspects(count);

    expect(await push.callsAfter(() => {})).toEqual([]);
    expect(await push.callsAfter(push.resume)).toEqual(many('bad', count));
  });

  test("PU24: a resume ends a suspect's wait once, even if its clock is ahead", async () => {
    const push = Object.assign(await withSuspects(1), { handler: () => BUSY });
    const { push: targets, clock } = push.api.components;
    const { saveTarget } = targets;
    targets.saveTarget = (entry, change) =>
      saveTarget(entry, { ...change, status: { resumedMs: clock.nowMs() + 9_000 } });

    expect(await push.callsAfter(push.resume)).toEqual(['bad']);
  });

  test.each([
    ['Retry-After', () => ({ ...BUSY, retryAfterMs: MINUTE })],
    ['delay', (call) => failing(call, ['bad'], { delayMs: 2_000 + 25_000 })],
  ])("PU24: a resume keeps a suspect's own %s", async (_, lastResult) => {
    const push = await withSuspects(1, lastResult);

    expect(await push.callsAfter(push.resume)).toEqual([]);
  });

  test('CL3: a step back of the clock neither ends the probes nor delays them by its length', async () => {
    const push = await probed();
    await push.publish(path, ...many('b', 90));
    await push.pass(10_000, 500);
    push.api.clock.set(push.api.clock.nowMs() - 600 * MINUTE);
    push.calls.length = 0;
    await push.pass(3 * MINUTE, 1_000);

    expect(push.calls.length).toBeGreaterThan(60 / 5);
    expect(push.calls.length).toBeLessThanOrEqual(180 / 3.75);
  });

  test('S22: after a timeout that all calls shared, each last attempt is the only open call', async () => {
    const push = await target(() => push.after(1_000, TIMEOUT), { dead_letter_queue: 'dead' });
    await push.declare('/v1/queues/dead');
    await push.publish(path, 'a', 'b', 'c');
    await push.pass(2_000, 100);
    expect(push.openMax).toBe(3);
    push.openMax = 0;
    await push.pass(10_000, 100);
    const { messages } = await push.request('POST /v1/queues/dead/get', { max: 9 });

    expect([push.openMax, push.calls.length]).toEqual([1, 6]);
    expect(messages.map(({ headers }) => headers['x-death'][0].error)).toEqual(many('timeout', 3));
  });
});

test('S22: timeouts isolate nothing if a later call was answered, and a stall reads as a timeout', async () => {
  const push = pushing({});
  push.handler = ({ texts }) => (texts[0] === 'quick' ? DONE : push.after(1_000, TIMEOUT));
  await push.declare(GROUP, { max_attempts: 2 });
  await push.publish(GROUP, 'a', 'b', 'quick');
  await push.request(`PUT ${GROUP}/push`, { ...HOOK, batch_size: 1 });
  await push.pass(6_500, 100);
  expect(push.open).toBe(2);

  await push.publish(GROUP, 'c');
  await push.pass(2_000, 100);
  const { items } = await push.request(`GET ${GROUP}/deliveries`);
  expect(items.at(-1)).toMatchObject({ offset: 3, reason: 'timeout' });
  expect(JSON.stringify(items)).not.toMatch(/\uffff|"error"/);
});
