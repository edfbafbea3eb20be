/** What a publisher learns about the idempotency keys of delayed messages. */
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';
import { clientOf } from '../../support/client/client-api.ts';
import { ok } from '../../support/queues/queue-steps.ts';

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
