/** Repeats a wake-up that Lambda did not accept. The caller waits, because a function is frozen once it has answered. */

import { isWaiting } from '../../../core/clock-skew.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Telemetry } from '../../../ports/telemetry.ts';

/** A missing function or permission. It is not retryable. */
export class InvokeRefused extends Error {}

const WAIT_MS = { first: 100, max: 1_000, total: 5_000 };
/** After giving up, a process makes single attempts for this long, so that an outage does not slow every publish. */
const RETRY_PAUSE_MS = 60_000;

/** The result never rejects, and tells whether Lambda accepted the event. */
export function retryInvoke<Event>(
  invoke: (event: Event) => Promise<void>,
  { clock, telemetry }: { readonly clock: Clock; readonly telemetry: Telemetry },
): (event: Event) => Promise<boolean> {
  let retriesResumeMs = 0;
  const areRetriesPaused = () => isWaiting(retriesResumeMs, clock.nowMs(), RETRY_PAUSE_MS);
  const attempt = async (event: Event, endMs: number, waitMs: number): Promise<boolean> => {
    const isLast = clock.elapsedMs() >= endMs;
    try {
      await invoke(event);
      return true;
    } catch (error) {
      if (error instanceof InvokeRefused) telemetry.error('waking_failed', { error });
      else if (isLast) telemetry.warn('waking_failed', { reason: String(error) });
      else {
        await clock.wait(waitMs, new AbortController().signal);
        return await attempt(event, endMs, Math.min(2 * waitMs, WAIT_MS.max));
      }
      if (!areRetriesPaused()) retriesResumeMs = clock.nowMs() + RETRY_PAUSE_MS;
      return false;
    }
  };
  return (event) =>
    attempt(event, areRetriesPaused() ? 0 : clock.elapsedMs() + WAIT_MS.total, WAIT_MS.first);
}
