/** Runs the programs of examples/webhooks against a real server. */

import { expect, test } from 'vitest';
import { projectionServer } from '../support/push/projection.ts';
import { pausedKeysOf, startWebhookExample } from '../support/webhook-example.ts';

test('PU6 K12: the webhook example signs, times out, follows no redirect and pauses', async () => {
  const { url } = await projectionServer();
  const example = await startWebhookExample(url, { WEBHOOK_TIMEOUT_MS: '2000' });
  const { queue, command, publish, customer } = example;
  await example.start('serve.ts');
  const soon = (read) => expect.poll(read, { timeout: 60_000, interval: 200 });
  const errors = async () => (await command('queues errors webhooks --waiting')).out;
  expect(await queue.push.describe()).toMatchObject({ batch_size: 1, concurrency: 100 });

  await publish(1, 'ada', 'down-1', 'moved-1', 'limited-1');

  // The mock accepts only what the library has verified.
  await soon(() => customer('ada')).toMatchObject({ events: 1, accepted: 1 });

  await soon(async () => (await customer('down-1')).calls).toBeGreaterThan(1);
  expect(await customer('down-1')).toMatchObject({ events: 1, accepted: 0 });

  await soon(async () => (await customer('moved-1')).calls).toBeGreaterThan(1);
  expect(await customer('elsewhere')).toMatchObject({ calls: 0 });

  await soon(() => pausedKeysOf(queue)).toEqual(['limited-1']);
  expect(await customer('limited-1')).toMatchObject({ calls: 1 });

  await publish(1, 'hanging-1');
  await soon(errors).toContain('aborted due to timeout');
}, 120_000);
