/** The calls of a target without a `batch_size`. */
import { describe, expect, test } from 'vitest';
import type { CallResult } from '../../../lib/core/push/target.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { BUSY, DONE, FAILED, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

const TAKES_MORE: CallResult = { ...DONE, maxBatchSize: 1_000 };

describe.each(STORES)('%s', (store) => {
  async function backlog(count: number, { path = GROUP, settings = {}, keys = 50 } = {}) {
    const push = pushing({ store });
    push.handler = () => TAKES_MORE;
    await push.declare(path, settings);
    const messages = Array.from({ length: count }, (_, at) => ({
      text: `${at}`,
      key: `${at % keys}`,
    }));
    for (let at = 0; at < count; at += 1_000)
      await push.publish(path, ...messages.slice(at, at + 1_000));
    return Object.assign(push, {
      async start(target: object = {}, ms = 2_000) {
        await push.request(`PUT ${path}/push`, { ...HOOK, concurrency: 1, ...target });
        await push.pass(ms);
      },
      sizes: () => push.calls.map(({ offsets }) => offsets.length),
      sent: () => push.calls.flatMap(({ offsets }) => offsets),
    });
  }

  test.each([GROUP, QUEUE])('PU64: the calls of %s grow to 1,000 messages', async (path) => {
    const push = await backlog(4_000, { path });
    push.handler = () => ({ ...DONE, maxBatchSize: 5_000 });

    await push.start();

    expect([push.sizes()[0], Math.max(...push.sizes())]).toEqual([10, 1_000]);
    expect(push.sent()).toEqual([...Array(4_000).keys()]);
  });

  test.each([
    ['key', { keepsKeyOrder: true }],
    ['stream', { keepsOrder: true }],
  ])('PU64: the calls for one key grow in %s order', async (ordering, declared) => {
    const push = await backlog(2_000, { settings: { ordering }, keys: 1 });
    push.handler = () => push.after(50, { ...TAKES_MORE, ...declared });

    await push.start({ concurrency: 2 }, 5_000);

    expect(Math.max(...push.sizes())).toBeGreaterThan(100);
    expect([push.openMax, push.sent()]).toEqual([1, [...Array(2_000).keys()]]);
  });

  test('PU64: a call has what the handler finishes in a second, also after it turns slow', async () => {
    const push = await backlog(3_000);
    const messageMs = (call) => (call.atMs < 5_000 ? 10 : 50);
    push.handler = (call) => push.after(messageMs(call) * call.offsets.length, TAKES_MORE);

    await push.start({}, 15_000);

    expect([Math.max(...push.sizes()), push.sizes().at(-1)]).toEqual([100, 20]);
  });

  test('PU64: a description and an export tell a set batch_size from an unset one', async () => {
    const push = await backlog(0);
    const stated = async () => [
      (await push.request(`GET ${GROUP}/push`)).batch_size,
      (await push.request('GET /v1/definitions')).groups[0].push.batch_size,
    ];

    await push.start({ batch_size: 10 }, 0);
    expect(await stated()).toEqual([10, 10]);
    await push.request(`PATCH ${GROUP}/push`, { batch_size: null });
    await push.request(`PATCH ${GROUP}/push`, { concurrency: 2 });
    expect(await stated()).toEqual([null, undefined]);
  });

  test.each([
    [undefined, 10],
    [25, 25],
  ])('PU65: with the maxBatchSize %s, a call has up to %i', async (maxBatchSize, largest) => {
    const push = await backlog(500);
    push.handler = () => ({ ...DONE, maxBatchSize });

    await push.start();

    expect([Math.max(...push.sizes()), push.sent().length]).toEqual([largest, 500]);
  });

  test('PU65: the calls are small again after a response without the field', async () => {
    const push = await backlog(2_000, { settings: { mode: 'single_active' } });
    push.handler = () => (push.calls.length <= 2 ? TAKES_MORE : DONE);

    await push.start();

    expect(push.sizes().slice(0, 5)).toEqual([10, 40, 160, 10, 10]);
  });

  test.each([
    ['a batch_size', { target: { batch_size: 10 } }],
    ['a window', { target: { batch_window: '1s' } }],
    ['a rate', { target: { rate: { calls: 100 } } }],
    ['fair turns', { settings: { fairness: 'key' } }],
    ['priorities', { path: QUEUE, settings: { max_priority: 3 } }],
  ])('PU66: with %s, no call grows', async (_, { target, ...source }) => {
    const push = await backlog(400, source);

    await push.start(target);

    expect([Math.max(...push.sizes()), push.sent().length]).toEqual([10, 400]);
    expect(push.calls.filter(({ mayGrow }) => mayGrow)).toEqual([]);
  });

  test.each([
    ['the backlog', {}, 750],
    ['max_in_flight', { max_in_flight: 200 }, 50],
  ])('PU67: a grown call has at most its share of %s', async (_, settings, share) => {
    const push = await backlog(3_000, { settings });
    push.handler = () => push.after(50, TAKES_MORE);

    await push.start({ concurrency: 4 }, 10_000);

    expect(Math.max(...push.sizes())).toSatisfy((size) => size > 10 && size <= share);
    expect([push.openMax, push.sent().length]).toEqual([4, 3_000]);
  });

  test.each([
    [GROUP, { max_attempts: 2, backoff: { base: '1s' } }],
    [GROUP, { max_attempts: 2, backoff: { base: '1s' }, ordering: 'key' }],
    [QUEUE, { backoff: { base: '1s' } }],
  ])(
    'PU68: a crash in %s with %j uses only the attempts of a small call',
    async (path, settings) => {
      const push = await backlog(3_000, { path, settings });
      const hasCrashed = ({ offsets }) => offsets.includes(2_000);
      push.handler = (call) =>
        push.after(50, hasCrashed(call) ? FAILED : { ...TAKES_MORE, keepsKeyOrder: true });

      await push.start({ concurrency: 3 }, 20_000);

      const [grown, small] = push.calls.filter(hasCrashed);
      expect(grown.offsets.length).toBeGreaterThan(10);
      expect(small.offsets.length).toBeLessThanOrEqual(10);
      const retried = push.calls.flatMap(({ offsets, attempts }) =>
        offsets.filter((_, at) => attempts[at] > 1),
      );
      expect(retried).toContain(2_000);
      expect(small.offsets).toEqual(expect.arrayContaining(retried));
      const handled = push.calls
        .filter((call) => !hasCrashed(call))
        .flatMap((call) => call.offsets);
      expect([handled.length, new Set(handled).size]).toEqual([2_999, 2_999]);
    },
  );

  test('PU70: under key order, a due retry does not shrink the calls of other messages', async () => {
    const settings = { ordering: 'key', backoff: { base: '1s' } };
    const push = await backlog(6_000, { settings, keys: 100 });
    const failuresOf = ({ offsets, attempts }) =>
      offsets.filter((at, index) => at % 301 === 7 && attempts[index] === 1);
    const succeeded: number[] = [];
    push.handler = (call) => {
      const failed = failuresOf(call);
      const isHeld = (at: number) => failed.some((one) => one <= at && one % 100 === at % 100);
      succeeded.push(...call.offsets.filter((at) => !isHeld(at)));
      const failures = failed.map((offset) => ({ offset }));
      return push.after(300, { ...TAKES_MORE, keepsKeyOrder: true, failures });
    };

    await push.start({ concurrency: 3 }, 20_000);

    expect(succeeded).toHaveLength(6_000);
    for (const ofKey of Map.groupBy(succeeded, (at) => at % 100).values())
      expect(ofKey).toEqual(ofKey.toSorted((a, b) => a - b));
    const retries = push.calls.filter(({ attempts }) => attempts.some((one) => one > 1));
    expect(Math.max(...retries.map(({ offsets }) => offsets.length))).toBeLessThanOrEqual(2);
    expect(push.calls.length).toBeLessThan(120);
  });

  test('PU68: calls grow again once the messages of the failed call have passed', async () => {
    const push = await backlog(1_000, { settings: { mode: 'single_active' } });
    push.handler = () => (push.calls.length === 2 ? FAILED : TAKES_MORE);

    await push.start();

    expect(push.sizes().slice(0, 8)).toEqual([10, 40, 10, 10, 10, 10, 10, 40]);
  });

  test('PU69: the grown calls of many targets stay within the limit of their process', async () => {
    const push = await backlog(10_000);
    const open = new Set();
    let messagesMax = 0;
    push.handler = async (call, signal) => {
      open.add(call);
      const messages = open.values().reduce((sum, { offsets }) => sum + offsets.length, 0);
      messagesMax = Math.max(messagesMax, messages);
      const hangs = call.offsets.length > 300;
      const result = await push.after(hangs ? 20_000 : 50, hangs ? BUSY : TAKES_MORE, signal);
      open.delete(call);
      return result;
    };

    for (let n = 0; n < 16; n++) {
      await push.declare(`${GROUP}${n}`);
      await push.request(`PUT ${GROUP}${n}/push?accept_loss=true`, { function: `f${n}` });
      await push.pass(500);
    }

    const largestOf = (group: string) =>
      Math.max(
        ...push.calls.filter((call) => call.group === group).map(({ offsets }) => offsets.length),
      );
    expect(largestOf('g0')).toBeGreaterThan(100);
    expect(largestOf('g15')).toBe(10);
    // At 1 KiB each, the limit of 64 MiB has room for 65,536.
    expect(messagesMax).toSatisfy((messages) => messages > 16 * 100 && messages <= 65_536);
  });
});
