import { expect, test } from 'vitest';
import { newRecord } from '../../lib/core/mqtt/client-record.ts';
import { OwnedSessions } from '../../lib/services/mqtt/owned-sessions.ts';
import { runningApi } from '../amqp/broker.ts';

test('MT18: the watermark waits for a session as soon as the end of its hold is being saved', async () => {
  const { components } = runningApi();
  const { signal } = new AbortController();
  const owned = new OwnedSessions(
    { components, groups: { assign() {} }, run: 'run', signal },
    { cursor: 9 },
  );
  const record = { ...newRecord(false), owner: 'run' };
  const session = owned.register('d', { record }, 9);
  session.outbox.postpone({ from: 4, to: 9, count: 5 });
  await owned.save(session, { ...record, is_held: true });
  expect(owned.takeWatermark()).toBe(9);

  const saving = owned.save(session, record);
  expect(owned.takeWatermark()).toBe(4);
  await saving;
});
