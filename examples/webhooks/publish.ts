/** `node publish.ts COUNT CUSTOMER...` publishes that many events for each customer. */
import { randomUUID } from 'node:crypto';
import process from 'node:process';
import { webhooks } from './webhooks.ts';

const BATCH_SIZE = 1_000;

const [count, ...customers] = process.argv.slice(2);
const total = Number(count);
if (!Number.isSafeInteger(total) || total < 1 || customers.length === 0)
  throw new Error('usage: node publish.ts COUNT CUSTOMER...');

for (const customer of customers) {
  for (let first = 0; first < total; first += BATCH_SIZE) {
    const events = Array.from({ length: Math.min(BATCH_SIZE, total - first) }, (_, index) => ({
      id: `evt_${randomUUID()}`,
      type: 'invoice.paid',
      data: { invoice: first + index },
    }));
    await webhooks.publish(events.map((json) => ({ key: customer, json })));
  }
}
