/** What a publisher learns about the idempotency keys of delayed messages. */
import { expect } from 'vitest';
import { inProcess, test } from '../../support/api-test.ts';
import { clientOf } from '../../support/client/client-api.ts';
import { newQueue, ok, routeToQueues } from '../../support/queues/queue-steps.ts';

const DELAYED = { type: 'x-delayed-message', delayed_type: 'fanout' };

test.for([
  ['queue', '7D', DELAYED, ['idempotency_window_ignored']],
  ['stream', '25h', DELAYED, ['idempotency_window_ignored']],
  ['stream', '24h', DELAYED, undefined],
  ['queue', '7D', { type: 'fanout' }, undefined],
])(
  'M11: binding a %s with a window of %s to %j warns with %j',
  async ([kind, window, exchange, codes], { api }) => {
    const binding = { destination_type: kind, destination: 'd', routing_key: '' };
    const imported = await ok(api, 'POST /v1/definitions', {
      [`${kind}s`]: [{ name: 'd', idempotency_window: window }],
      exchanges: [{ name: 'x', ...exchange }],
      bindings: [{ source: 'x', ...binding }],
    });
    const bound = await ok(api, 'POST /v1/exchanges/x/bindings', binding);

    for (const { warnings } of [imported, bound])
      expect(warnings?.map(({ code }) => code)).toEqual(codes);
  },
);

test("M11: a publisher's delayed repeat has the id of the first message", async ({ api }) => {
  const publisher = clientOf(api).publisher({ stream: 's', create: true });
  const message = { text: 'a', delayMs: 60_000, idempotencyKey: 'k' };
  const { held } = await publisher.publish(message);

  expect(await publisher.publish(message)).toMatchObject({
    outcome: 'duplicate',
    held: { id: held.id },
  });
});

inProcess('its hand on the clock')(
  'M11: an expired key does not hold a message without a delay',
  async ({ api }) => {
    const queue = await newQueue(api, 'q');
    await ok(api, 'PUT /v1/exchanges/x', DELAYED);
    await routeToQueues(api, 'x', { q: '' });
    const publish = (text, delay_ms) =>
      ok(api, 'POST /v1/exchanges/x/messages', {
        messages: [{ text, delay_ms, idempotency_key: 'k' }],
      });
    await publish('a', 1_000);
    await api.clock.advance(86_400_000);
    await api.release();
    await publish('b', 0);

    expect(await queue.texts()).toEqual(['a', 'b']);
  },
);
