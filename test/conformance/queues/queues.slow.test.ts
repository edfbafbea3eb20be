import { expect } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { newQueue } from '../../support/queues/queue-steps.ts';

const timed = inProcess('its hand on the clock');

timed('Q2: an abandoned response loses nothing', async ({ api }) => {
  const q = await newQueue(api, 'q');
  for (let n = 0; n < 10; n++) await q.publish(...Array(10).fill('x'.repeat(200_000)));
  await (await api.open('POST /v1/queues/q/receive')).body?.cancel();
  await api.clock.advance(30_000);
  const offsets: number[] = [];
  for (let batch = await q.receive(); batch.claim; batch = await q.receive())
    offsets.push(...batch.messages.map(({ offset }) => offset));
  expect(offsets).toEqual([...Array(100).keys()]);
});
