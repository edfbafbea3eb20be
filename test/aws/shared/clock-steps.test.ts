/** What a process left in the table before it crashed, with a clock that was a year ahead. */
import { expect, onTestFinished, test } from 'vitest';
import { Presence } from '../../../lib/services/subscriptions/presence.ts';
import { createApi, START_MS } from '../../support/api.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import { ok } from '../../support/queues/queue-steps.ts';

const AHEAD_MS = START_MS + 365 * 86_400_000;

function start() {
  const api = createApi({ store: 'aws' });
  onTestFinished(() => api.close());
  return api;
}

test('CL3: the lease of its runner is taken over', async () => {
  const api = start();
  const { push, log } = api.components;
  await ok(api, 'PUT /v1/queues/q');
  await ok(api, 'PUT /v1/queues/q/push', { url: 'https://shop.example/hook' });
  const { streamId } = await log.tail('q');
  expect(await push.lease(streamId, { runner: 'old', untilMs: AHEAD_MS })).toBe(true);

  expect(await push.wakeUps(START_MS + 1)).toEqual([{ streamId, dueMs: START_MS }]);
  expect(await push.lease(streamId, { runner: 'new', untilMs: START_MS + 30_000 })).toBe(true);
});

test('CL1: its presence ends once it is seen not to renew', async () => {
  const { http, clock } = start();
  const aheadClock = createManualClock(AHEAD_MS);
  const frozen = new Presence({ ...http, components: { ...http.components, clock: aheadClock } });
  const watcher = new Presence(http);
  for (const presence of [frozen, watcher]) {
    await presence.start();
    onTestFinished(() => presence.stop());
  }
  expect(await watcher.isAlive(frozen.run)).toBe(true);
  await clock.advance(30_000);
  expect(await watcher.isAlive(frozen.run)).toBe(false);
});
