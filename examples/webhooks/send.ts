/** Sends one event to its customer, signed by the rules of Standard Webhooks. */
import process from 'node:process';
import { Webhook } from 'standardwebhooks';
import { type DeliveredMessage, Nack } from 'varve/client';
import { endpointOf } from './customers.ts';
import { type WebhookEvent, webhooks } from './webhooks.ts';

/** Keep it below the timeouts of the function and the target. */
const TIMEOUT_MS = Number(process.env['WEBHOOK_TIMEOUT_MS'] ?? 15_000);

export async function send(
  message: DeliveredMessage<WebhookEvent>,
  { signal }: { readonly signal: AbortSignal },
): Promise<void> {
  if (!message.key) throw new Nack('the event has no customer as its key', { terminal: true });
  const { url, secret } = endpointOf(message.key);
  const { id } = message.json();
  const body = message.text();
  const now = new Date();

  const response = await fetch(url, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      'webhook-id': id,
      'webhook-timestamp': String(Math.floor(now.getTime() / 1000)),
      'webhook-signature': new Webhook(secret).sign(id, now, body),
    },
    body,
    // A redirect leads to a URL that nobody has checked, so it counts as a failure.
    redirect: 'manual',
    signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
  });
  await response.body?.cancel();

  if (response.status === 429) {
    const retryAfter = response.headers.get('retry-after');
    throw new Nack('the endpoint answered 429', { retryAfter, delay: '1m', pauseKey: true });
  }
  if (!response.ok) throw new Error(`the endpoint answered ${response.status}`);
}

/** `varve dev` sends batches, whose messages then run together. */
export const handler = webhooks.handler(send, { concurrency: 10 });
