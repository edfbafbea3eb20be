import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ClientError } from '../../lib/client/shared/client-error.ts';
import {
  backoffMs,
  pauseBeforeRetry,
  RETRY_DEFAULTS,
  retried,
} from '../../lib/client/transport/retry.ts';
import { createManualTimer, createPromptTimer } from '../support/client/client-timers.ts';

const policy = { attempts: 4, firstMs: 100, maxMs: 1_000 };

test.each<[failures: number, random: number, ms: number]>([
  [1, 0, 50],
  [1, 0.999, 99.95],
  [2, 0, 100],
  [3, 0.5, 300],
  [5, 0, 500],
  [2_000, 0, 500],
])('after %i failures and with random value %d the back-off is %d ms', (failures, random, ms) => {
  expect(backoffMs(failures, policy, () => random)).toBeCloseTo(ms);
});

test('the back-off never exceeds maxMs', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 5_000 }),
      fc.double({ min: 0, max: 0.99, noNaN: true }),
      (n, chance) => {
        const ms = backoffMs(n, RETRY_DEFAULTS, () => chance);
        expect(ms).toBeGreaterThan(0);
        expect(ms).toBeLessThanOrEqual(RETRY_DEFAULTS.maxMs);
      },
    ),
  );
});

const clientError = (retryable: boolean, retryAfterMs?: number) =>
  new ClientError('no', { code: 'unavailable', retryable, retryAfterMs });

async function retryThrough(...errors: readonly ClientError[]) {
  const timer = createPromptTimer();
  const left = [...errors];
  const { signal } = new AbortController();
  const result = await retried({ policy, timer, random: () => 0 }, signal, async () => {
    const next = left.shift();
    if (next !== undefined) throw next;
    return 'done';
  }).catch((error: unknown) => error);
  return { result, waits: timer.waits };
}

test('only retryable errors are retried, up to the attempt limit', async () => {
  const again = clientError(true);
  expect(await retryThrough(again, again, again)).toEqual({
    result: 'done',
    waits: [50, 100, 200],
  });
  expect(await retryThrough(again, again, again, again)).toEqual({
    result: again,
    waits: [50, 100, 200],
  });
  const never = clientError(false);
  expect(await retryThrough(again, never)).toEqual({ result: never, waits: [50] });
});

test('Retry-After is honoured when it exceeds the back-off', async () => {
  const { waits } = await retryThrough(clientError(true, 3_000), clientError(true, 10));

  expect(waits).toEqual([3_000, 100]);
});

test.each([
  [59_999, 59_999],
  [60_001, 60_000],
  [Number.MAX_SAFE_INTEGER, 60_000],
])('Retry-After is capped at one minute: %i ms waits %i ms', async (retryAfterMs, waitMs) => {
  const timer = createManualTimer();
  const failure = { error: clientError(true, retryAfterMs), failures: 1 };
  const { signal } = new AbortController();
  const pause = pauseBeforeRetry({ policy, timer, random: () => 0 }, failure, signal);

  expect(timer.waiting()).toEqual([waitMs]);
  timer.fire(waitMs);
  await pause;
});
