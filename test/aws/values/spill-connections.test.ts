/** A spill of idempotency keys needs few connections, because its publish waits for each handshake. */
import { expect, test } from 'vitest';
import { createStream, publish } from '../../contract/contract-steps.ts';
import { keyed } from '../../contract/publish/value-steps.ts';
import { START_MS } from '../../support/api.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { watchRequests } from '../../support/aws/watch-requests.ts';

test('DR8: the spill of 16 keys has four writes open at once', async () => {
  const puts = watchRequests('put');
  const store = openMemoryAws({ table: puts.wrap });
  await createStream(store, {});
  for (let n = 0; n < 30; n++) await publish(store, keyed([`k${n}`], { timeMs: START_MS }));

  expect(puts.calls.filter(([{ item }]) => item.ttl && item.p)).toHaveLength(16);
  expect(puts.peak).toBe(4);
});
