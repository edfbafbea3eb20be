/** The scheduled check of a queue that never becomes idle. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { createApi } from '../../support/api.ts';
import { elapse, newQueue, withBackOff } from '../../support/queues/queue-steps.ts';

async function setUp() {
  const api = createApi({ store: 'aws' });
  onTestFinished(() => api.close());
  const q = await newQueue(api, 'q');
  await q.publish(...Array(60).fill('m'));
  return { api, q, ...api.components };
}

test('Q10: superseded schedule items do not accumulate', { tags: 'slow' }, async () => {
  const { api, q, groups } = await setUp();
  await q.receive({ max: 1, lease: '1h' });
  for (let n = 0; n < 50; n++) {
    await q.post('get', { mode: 'remove' });
    await elapse(api, 7_001 + 13 * n);
  }
  for (let n = 0; n < 70; n++) await elapse(api, 1_000);
  expect(await groups.dueLeases(2 ** 47, 100)).toHaveLength(1);
});

test('Q10: a concurrent claim does not prevent trimming', async () => {
  const { api, q, groups, log } = await setUp();
  await q.post('ack', { claim: (await q.receive({ max: 10 })).claim });
  await q.nack(true);
  vi.spyOn(groups, 'change').mockImplementationOnce(async (...args) => {
    await q.receive({ max: 1 });
    return await groups.change(...args);
  });
  await withBackOff(api, elapse(api, 30_000));
  expect(await log.tail('q')).toMatchObject({ first: 10 });
});
