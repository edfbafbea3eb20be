/** The calls of a push under key order. */
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import {
  BUSY,
  DONE,
  FAILED,
  failing,
  GROUP,
  HOOK,
  IN_KEY_ORDER,
  pushing,
} from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

describe.each(STORES)('%s', (store) => {
  /** The letter of a text is its key, and `-` has none. */
  async function pushed(texts: string, target: object = {}) {
    const push = pushing({ store });
    await push.declare(GROUP, { ordering: 'key', backoff: { base: '100ms' } });
    const messages = texts
      .split(' ')
      .map((text) => ({ text, ...(text[0] !== '-' && { key: text[0] }) }));
    await push.publish(GROUP, ...messages);
    const start = async (ms = 2_000) => {
      await push.request(`PUT ${GROUP}/push`, { ...HOOK, concurrency: 1, ...target });
      await push.pass(ms);
    };
    return Object.assign(push, { start });
  }

  test('PU60: a call has one message of each key, also after a failure', async () => {
    const push = await pushed('a1 b1 a2 -1 -2 b2 a3');
    push.handler = (call) => (push.calls.length === 1 ? failing(call, ['a1']) : DONE);

    await push.start();

    expect(push.texts()).toEqual(['a1 b1 -1 -2', 'b2', 'a1', 'a2', 'a3']);
  });

  test('PU7: retries that are due together share the write of their claims', async () => {
    const push = await pushed('a1 b1 c1 d1 e1 f1 g1 h1', { batch_size: 1, concurrency: 20 });
    push.handler = (call) => (call.attempts[0] === 1 ? failing(call, call.texts) : DONE);
    await push.request(`PATCH ${GROUP}`, { backoff: { base: '1s' } });
    await push.start(500);
    const { groups, clock } = push.api.components;
    const { change } = groups;
    groups.change = async (...given) => {
      await clock.wait(50, new AbortController().signal);
      return await change(...given);
    };
    await push.pass(3_000);

    const retries = push.calls.filter(({ attempts }) => attempts[0] === 2);
    expect(retries.flatMap(({ texts }) => texts)).toHaveLength(8);
    // The first claim shows how many more are due.
    expect(new Set(retries.map(({ atMs }) => atMs)).size).toBe(2);
  });

  test('PU60: that holds for a claim that the target takes over too', async () => {
    const push = await pushed('a1 a2 a3');
    const { claim } = await push.request(`POST ${GROUP}/receive`, { max: 3 });
    await push.request(`POST ${GROUP}/release`, { claim });

    await push.start();

    expect(push.texts()).toEqual(['a1', 'a2', 'a3']);
  });

  test('PU60: the messages of a key do not each wait for the batch window', async () => {
    const push = await pushed('a1 a2 a3 a4', { batch_window: '1s' });

    await push.start(1_900);

    expect(push.texts()).toEqual(['a1', 'a2', 'a3', 'a4']);
  });

  test('PU61: keepsKeyOrder gives a key full batches, until a response lacks it', async () => {
    const push = await pushed('a1 a2 a3 a4 a5 a6 a7 a8 a9', { batch_size: 3 });
    push.handler = () => (push.calls.length < 3 ? IN_KEY_ORDER : DONE);

    await push.start();

    expect(push.texts()).toEqual(['a1', 'a2 a3', 'a4 a5 a6', 'a7', 'a8', 'a9']);
  });

  test.for([
    ['a refusal keeps', BUSY, true],
    ['a failed call ends', FAILED, false],
  ] as const)('PU61: %s the batches', async ([, result, hasBatches]) => {
    const push = await pushed('a1 a2 a3 a4 a5 a6 a7', { batch_size: 3 });
    push.handler = () => [IN_KEY_ORDER, result][push.calls.length - 1] ?? DONE;

    await push.start(10_000);

    expect(push.texts().slice(0, 2)).toEqual(['a1', 'a2 a3']);
    expect(push.calls[2].texts.length > 1).toBe(hasBatches);
  });
});
