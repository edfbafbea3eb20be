/** A destination's cache grows between the plan of a release and its commit. */
import { expect, test } from 'vitest';
import { releaseDue } from '../../../lib/services/delayed/release-due.ts';
import { createApi } from '../../support/api.ts';
import { bind, countsIn, declareExchange, send } from '../../support/exchanges/routing-steps.ts';

test.for([
  { store: 'embedded', failed: 1, stored: 1, warnings: [] },
  { store: 'aws', failed: 0, stored: 100, warnings: [{ event: 'release_unchecked' }] },
])('L17: the $store store loses no message, and skips no check silently', async (expected) => {
  const api = createApi({ store: expected.store });
  const withCache = (size) => ({ body: { deduplication: { cache_size: size } } });
  await api.call('PUT /v1/streams/q', withCache(10));
  await declareExchange(api, 'e', { type: 'fanout', delayed: true });
  await bind(api, ['e', 'q']);
  const message = { text: 'm', headers: { 'x-deduplication-header': 'A' }, delay_ms: 100 };
  await send(api, 'e', { messages: Array(100).fill(message) });
  await api.clock.advance(100);
  const release = (options) =>
    api.components.timers.release({
      ...options,
      plan: (due) =>
        options.plan(due).finally(() => api.call('PATCH /v1/streams/q', withCache(1_000))),
    });

  const { failed } = await releaseDue(
    { ...api.components, timers: { release } },
    new AbortController().signal,
  );
  await api.release();

  expect(failed).toBe(expected.failed);
  expect(await countsIn(api, 'q')).toEqual([expected.stored]);
  expect(api.warnings).toMatchObject(expected.warnings);
  await api.close();
});
