import { expect, test } from 'vitest';
import { advanceCountdown as advance, deleteAfterMs } from '../../../lib/core/log/expiry.ts';
import { MQTT_STREAM } from '../../../lib/core/log/ids.ts';

const afterMs = 3_600_000;
const state = { next: 1, revision: 1, timeMs: 0 };
const uptime = { downtimes: [], skewMs: 0 };
const advanceCountdown = (stored, check) => advance(stored, { uptime, ...check });
const { countdown } = advanceCountdown(undefined, { state, afterMs, nowMs: afterMs });

test('T23: a restore starts the countdown again', () => {
  const isOver = (more: object) =>
    advanceCountdown(countdown, { state: { ...state, ...more }, afterMs, nowMs: 2 * afterMs })
      .isOver;
  expect([isOver({}), isOver({ restores: [{ at: 5, next: 1 }] })]).toEqual([true, false]);
});

test('T23: a clock that is behind the last countdown starts no new one', () => {
  const check = { state: { ...state, next: 2 }, afterMs, nowMs: 0 };
  expect(advanceCountdown(countdown, check).countdown).toMatchObject({ next: 1, checkMs: afterMs });
});

test("T23: after a late check, the countdown starts again by the store's clock", () => {
  const check = { state, afterMs, nowMs: 3 * afterMs, uptime: { ...uptime, skewMs: afterMs } };
  expect(advanceCountdown(countdown, check).countdown.sinceMs).toBe(4 * afterMs);
});

test('T21: an internal stream never expires', () => {
  expect(deleteAfterMs(MQTT_STREAM, { delete_after: afterMs })).toBeUndefined();
});

test('T21: a change of settings starts the countdown again', () => {
  const check = { state: { ...state, revision: 2 }, afterMs, nowMs: 2 * afterMs };
  expect(advanceCountdown(countdown, check)).toMatchObject({
    isOver: false,
    countdown: { sinceMs: 2 * afterMs },
  });
});
