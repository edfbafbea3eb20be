/** A redrive that selects few of many dead messages lets other requests run. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { REDRIVEN_ROWS_MAX } from '../../lib/core/groups/plan-redrive.ts';
import { createApi } from '../support/api.ts';
import { declareGroup, nack, receive, redrive } from '../support/groups/group-steps.ts';

test('FL8: a redrive yields while it passes over dead messages that it does not select', async () => {
  const api = createApi();
  onTestFinished(() => api.close());
  const count = 2 * REDRIVEN_ROWS_MAX + 1;
  const messages = Array.from({ length: count }, () => ({ text: 'x' }));
  await api.call('POST /v1/streams/s/messages?create=true', { body: { messages } });
  await declareGroup(api);
  const claim = await receive(api, { max: count });
  for (let offset = 0; offset < count; offset++)
    await nack(api, claim, { offsets: [offset], terminal: true, reason: `reason ${offset}` });
  // Each piece of work takes a whole slice.
  let elapsedMs = api.clock.elapsedMs();
  vi.spyOn(api.clock, 'elapsedMs').mockImplementation(() => {
    elapsedMs += 10;
    return elapsedMs;
  });
  const wait = vi.spyOn(api.clock, 'wait');

  expect(await redrive(api, { reason: `reason ${count - 1}` })).toMatchObject({ redriven: 1 });
  expect(wait.mock.calls.filter(([ms]) => ms === 0)).toHaveLength(2);
});
