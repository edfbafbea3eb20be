import { expect, test } from 'vitest';
import { Outbox } from '../../lib/services/mqtt/outbox.ts';
import { decodeBatch } from '../../lib/services/shared/record-headers.ts';
import { batchOf } from '../support/batches.ts';

test('MT7: packet ids wrap after 65,535, past 0 and those in flight', () => {
  const [record] = decodeBatch(batchOf('x'));
  const message = { record, payload: record.body };
  const ids = [];
  const outbox = new Outbox({}, 'client');
  outbox.attach({ canSend: true, send: (_, id) => ids.push(id) }, false);

  for (let sent = 0; sent < 65_537; sent++) {
    outbox.offer(message, 1, 0);
    outbox.send();
    if (sent !== 1) outbox.acknowledge(ids.at(-1));
  }

  expect(ids.slice(-3)).toEqual([65_535, 1, 3]);
});
