/** Runs the programs of examples/webhooks against a real server. */

import { expect, test, vi } from 'vitest';
import { freePort } from '../../scripts/local/emulator.ts';
import { endpoint } from '../support/push/calls.ts';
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

test('LR12: the webhook example needs a text id, names the cause of a failure, and quotes no URL', async () => {
  const { url } = await projectionServer();
  const example = await startWebhookExample(url);
  const failureWith = async (customers: string) => {
    const program = `
      import { rejectionOf } from ${JSON.stringify(import.meta.resolve('../../lib/client/work/nack.ts'))};
      import { send } from './send.ts';
      const event = { key: 'ada', json: () => ({ id: 'a' }), text: () => '{}' };
      await send(event, new AbortController()).catch((error) => console.log(JSON.stringify(rejectionOf(error))));`;
    return JSON.parse(await example.evaluate(program, { CUSTOMERS_URL: customers }));
  };
  const limiting = await endpoint((response) =>
    response.writeHead(429, { 'retry-after': '604800' }).end(),
  );
  vi.stubEnv('VARVE_URL', url);
  const { webhooks } = await example.load('webhooks.ts');

  for (const json of [{ event_id: 'a' }, { id: 1 }])
    await expect(webhooks.publish({ key: 'ada', json })).rejects.toThrow(/id: /);
  expect(await failureWith(`http://127.0.0.1:${await freePort(0)}`)).toMatchObject({
    reason: 'fetch failed (ECONNREFUSED)',
  });
  for (const customers of [url.replace('//', '//hook:s3cr3t@'), 'shop.example/s3cr3t'])
    expect((await failureWith(customers)).reason).toMatch(/^the customer's URL must(?!.*s3cr3t)/);
  expect(await failureWith(limiting.url)).toMatchObject({ delay: '36000s', pauseKey: true });
}, 120_000);
