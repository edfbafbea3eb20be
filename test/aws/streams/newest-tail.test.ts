/** Responses that arrive out of order: no reader gets a tail that is known to be stale. */
import { expect, test } from 'vitest';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { append, createStream, publish, STREAM } from '../../contract/contract-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { settle } from '../../support/manual-clock.ts';

/** Delays the response to one tail read until it is released. */
function createDelayedResponse() {
  const gate = Promise.withResolvers<void>();
  let isArmed = false;
  const layer = (table: Table): Table => ({
    ...table,
    async get(key) {
      const isDelayed = isArmed && key.s === 't';
      if (isDelayed) isArmed = false;
      const item = await table.get(key);
      if (isDelayed) await gate.promise;
      return item;
    },
  });
  return { layer, arm: () => (isArmed = true), letGo: gate.resolve };
}

test('LR1 LR2: a reader whose response was overtaken gets the newer tail', async () => {
  const writer = openMemoryAws();
  await createStream(writer);
  const delayed = createDelayedResponse();
  const reader = writer.another({ table: delayed.layer });
  await reader.log.tail(STREAM);

  delayed.arm();
  const overtaken = reader.log.tail(STREAM);
  await settle();
  await publish(reader, append(['a']));
  delayed.letGo();

  // Otherwise it would wait at the old end, and the poller, which has the new one, would see no change.
  expect(await overtaken).toMatchObject({ next: 1 });
});

test('P8: a read that starts during another sees commits made since the first began', async () => {
  const writer = openMemoryAws();
  await createStream(writer);
  const delayed = createDelayedResponse();
  const reader = writer.another({ table: delayed.layer });
  delayed.arm();
  const first = reader.log.tail(STREAM);
  await settle();
  await publish(writer, append(['a']));
  const before = writer.table.costs.length;
  const others = Array.from({ length: 100 }, () => reader.log.tail(STREAM));
  await settle();
  delayed.letGo();

  expect(await first).toMatchObject({ next: 0 });
  for (const other of others) expect(await other).toMatchObject({ next: 1 });
  expect(writer.table.costs.length - before).toBeLessThanOrEqual(2);
});
