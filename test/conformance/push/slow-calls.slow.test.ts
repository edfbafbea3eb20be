/** When a description says that slow calls hold up other keys. */

import { describe, expect, test } from 'vitest';
import { diagnose, stateOf } from '../../../lib/reports/diagnosis.ts';
import { DONE, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

const SLOW_MS = 8_000;
const QUICK_MS = 20;
const SECONDS = 24;
const LIMIT = { max_in_flight_per_key: 4 };
const RATE = { rate_per_key: { messages: 5 } };
const ISOLATING = { batch_size: 1, concurrency: 100 };

/** Returns the target's status in each second. A call takes as long as its slowest message. */
async function watch(
  { store, path },
  { slow = 1, quick = 1, each = 30, settings = { ...LIMIT, ...RATE }, target = {} },
) {
  const push = pushing({ store });
  push.handler = ({ texts }, signal) =>
    push.after(texts.includes('slow') ? SLOW_MS : QUICK_MS, DONE, signal);
  await push.declare(path, { fairness: 'key', ...settings });
  if (quick) await push.publish(path, ...Array(300).fill({ key: 'quick', text: 'quick' }));
  for (let index = 0; index < slow; index++)
    await push.publish(path, ...Array(each).fill({ key: `slow-${index}`, text: 'slow' }));
  await push.request(`PUT ${path}/push`, { ...HOOK, ...target });
  const statuses = [];
  for (let second = 0; second < SECONDS; second++) {
    await push.pass(1_000, 100);
    statuses.push((await push.request(`GET ${path}`)).push);
  }
  expect(push.calls).not.toEqual([]);
  return statuses;
}

/** One slow key has taken every call when a message of `lateKey` arrives. */
async function afterLateMessage({ store, path }, lateKey) {
  const push = pushing({ store });
  push.handler = (_call, signal) => push.after(SLOW_MS, DONE, signal);
  await push.declare(path, { fairness: 'key' });
  await push.publish(path, ...Array(1_000).fill({ key: 'slow', text: 'slow' }));
  await push.request(`PUT ${path}/push`, HOOK);
  await push.pass(3_000, 100);
  await push.publish(path, { key: lateKey, text: 'late' });
  await push.pass(1_000, 100);
  return (await push.request(`GET ${path}`)).push;
}

describe.each([
  { store: 'embedded', path: QUEUE },
  { store: 'aws', path: GROUP },
])('$path on $store', (source) => {
  test.each([
    ['a limit and a rate', {}],
    ['only a limit', { settings: LIMIT }],
    ['only a rate', { settings: RATE }],
    ['three slow keys and more calls', { slow: 3, target: { concurrency: 50 } }],
    ['three slow keys and single messages', { slow: 3, target: { batch_size: 1 } }],
  ])('PU34: the slow key is named with %s', async (_name, load) => {
    const noticed = (await watch(source, load)).filter(({ slow_keys }) => slow_keys);

    expect(noticed).not.toEqual([]);
    for (const push of noticed) {
      expect(push.slow_keys.map(({ key }) => key).join()).toContain('slow-');
      const findings = diagnose({ dead: 0, unfinished: 1, members: 0, oldestMs: 0, push });
      expect(findings).toMatchObject([{ text: 'slow calls hold up other keys' }]);
      expect(stateOf(findings)).toBe('healthy');
    }
  });

  test('PU34: a key that has every call is named once another key has a message', async () => {
    expect((await afterLateMessage(source, 'quick')).slow_keys).toMatchObject([{ key: 'slow' }]);
  });

  test('PU35: a key that has every call is not named for its own new message', async () => {
    expect((await afterLateMessage(source, 'slow')).slow_keys).toBeUndefined();
  });

  test.each([
    ['no key is slow', { slow: 0 }],
    ['the target has the settings', { slow: 3, target: ISOLATING }],
    ['it has them, and no rate', { slow: 3, settings: LIMIT, target: ISOLATING }],
    ['it has them, and slow keys take every call', { slow: 30, target: ISOLATING }],
    ['the only key is slow', { quick: 0 }],
    ['all of 8 keys are slow', { quick: 0, slow: 8 }],
    ['all of 20 keys are slow', { quick: 0, slow: 20, settings: LIMIT }],
    ['all of 60 keys are slow', { quick: 0, slow: 60, each: 10, settings: {} }],
    ['all keys are slow, and none waits', { quick: 0, slow: 3, each: 4, settings: LIMIT }],
    ['all keys are slow in calls of their own', { quick: 0, slow: 3, target: { batch_size: 1 } }],
    [
      'all keys are slow in two calls',
      { quick: 0, slow: 8, target: { batch_size: 1, concurrency: 2 } },
    ],
  ])('PU35: no key is named if %s', async (_name, load) => {
    expect((await watch(source, load)).filter(({ slow_keys }) => slow_keys)).toEqual([]);
  });
});
