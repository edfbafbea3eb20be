/** Retries of a failing target, while new messages that always fail arrive faster than it is probed. */
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { FAIR } from '../../support/groups/tenant-steps.ts';
import { DONE, FAILED, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

describe.each([
  { name: 'a group', store: 'embedded', path: GROUP },
  { name: 'a queue', store: 'embedded', path: QUEUE },
  { name: 'a queue', store: 'aws', path: QUEUE },
  { name: 'a key-ordered group', store: 'embedded', path: GROUP, settings: { ordering: 'key' } },
  { name: 'a fair group', store: 'aws', path: GROUP, settings: FAIR, keys: 1 },
  { name: 'a fair queue', store: 'embedded', path: QUEUE, settings: FAIR, keys: 2 },
])('$name on the $store store', ({ store, path, settings, keys = 10_000 }) => {
  /** Twenty good messages fail during an outage. Two bad ones a second arrive until 12 s after it. */
  async function outage({ attempts, seconds, backoff = '2s' }) {
    const push = pushing({ store });
    const handled = [];
    let isDown = true;
    let published = 0;
    const publish = (text, length) =>
      push.publish(
        path,
        ...Array.from({ length }, () => ({ text, key: `k${published++ % keys}` })),
      );
    push.handler = ({ texts, offsets }) => {
      if (isDown || texts.includes('bad')) return FAILED;
      handled.push(...offsets);
      return DONE;
    };
    const limit = path === QUEUE ? { delivery_limit: attempts - 1 } : { max_attempts: attempts };
    await push.declare(path, { ...settings, ...limit, backoff: { base: backoff, cap: backoff } });
    await publish('good', 20);
    await push.request(`PUT ${path}/push`, { ...HOOK, batch_size: 1, concurrency: 1 });
    await push.pass(500, 100);
    expect(push.calls).toHaveLength(20);
    for (let second = 0; second < seconds + 12; second++) {
      isDown = second < seconds;
      await publish('bad', 2);
      await push.pass(1_000, 250);
    }
    return { handled, calls: push.calls };
  }

  test('PU17: good retries are handled after a short outage', async () => {
    const { handled } = await outage({ attempts: 4, seconds: 10 });

    expect(handled).toHaveLength(20);
  });

  test('PU17: a long outage uses one attempt of each retry in turn', async () => {
    const { calls, handled } = await outage({ attempts: 4, seconds: 100 });
    const retries = calls.slice(20, 20 + 8 * 12).filter(({ attempts }) => attempts[0] > 1);

    expect(retries.map(({ texts, attempts }) => [...texts, ...attempts])).toEqual(
      Array(12).fill(['good', 2]),
    );
    // The twelve that failed again can be behind bad retries.
    expect(handled.length).toBeGreaterThanOrEqual(20 - 12);
  });

  test.each([
    ['on its last attempt', { attempts: 2 }],
    ['before its backoff ends', { attempts: 4, backoff: '1m' }],
  ])('PU17: no retry passes new messages %s', async (_, retry) => {
    const { calls } = await outage({ ...retry, seconds: 10 });

    expect(calls.length).toBeGreaterThan(36);
    expect(calls.filter(({ attempts }) => attempts[0] > 1)).toEqual([]);
  });
});
