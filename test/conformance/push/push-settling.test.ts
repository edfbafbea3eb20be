/** The settlements of one call, which a runner writes together. */
import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { STORES } from '../../support/groups/group-test.ts';
import { DONE, failing, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';
import { range } from '../../support/read/read-steps.ts';

fileInProcess('its hand on the clock');

describe.each(STORES)('%s', (store) => {
  test('PU8: failures that need more rows than one write takes are all stored', async () => {
    const push = pushing({ store });
    await push.declare(GROUP, { ordering: 'key' });
    await push.publish(GROUP, ...range(0, 100).map((at) => ({ text: 'a', key: `k${at % 50}` })));
    push.handler = ({ offsets }) => ({
      ...DONE,
      failures: offsets.map((offset, at) => ({ offset, delayMs: 60_000 + 1_000 * at })),
    });
    await push.request(`PUT ${GROUP}/push`, { ...HOOK, batch_size: 100, concurrency: 1 });
    await push.pass(1_000);

    expect(push.api.errors).toEqual([]);
    expect(await push.request(`GET ${GROUP}`)).toMatchObject({
      ready: 50,
      deferred: 50,
      inflight: 0,
    });
  });

  test('PU8: a message that outlives its TTL in a failed call is dead-lettered without a further receive', async () => {
    const push = pushing({ store });
    await push.declare('/v1/queues/dead');
    await push.declare(QUEUE, {
      dead_letter_queue: 'dead',
      message_ttl: '1s',
      backoff: { base: '5m' },
    });
    push.handler = (call) => push.after(2_000, failing(call, ['a']));
    await push.request(`PUT ${QUEUE}/push`, HOOK);
    await push.publish(QUEUE, 'a');
    await push.pass(500);
    await push.request(`PUT ${QUEUE}/push`, { ...HOOK, paused: true });
    await push.pass(2_500);

    expect(push.texts()).toEqual(['a']);
    expect(await push.request('GET /v1/queues/dead')).toMatchObject({ depth: 1 });
  });
});
