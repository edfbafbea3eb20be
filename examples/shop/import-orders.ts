/** `node import-orders.ts TENANT COUNT [CURRENCY]`. A second run stores nothing twice. */
import process from 'node:process';
import { orders } from './shop.ts';

/** A request takes up to 100 idempotency keys. */
const BATCH_SIZE = 100;

const [tenant, count, currency = 'EUR'] = process.argv.slice(2);
const total = Number(count);
if (!tenant || !Number.isSafeInteger(total))
  throw new Error('usage: node import-orders.ts TENANT COUNT [CURRENCY]');

for (let first = 0; first < total; first += BATCH_SIZE) {
  const length = Math.min(BATCH_SIZE, total - first);
  const ids = Array.from({ length }, (_, index) => `${tenant}-${first + index}`);
  await orders.publish(
    ids.map((id) => ({
      json: { id, tenant, total: 5, currency },
      key: tenant,
      idempotencyKey: id,
    })),
  );
}
