/** Repeats a wake-up that Lambda did not accept. The caller waits, because a function is frozen once it has answered. */
import type { Clock } from '../../ports/clock.ts';
import type { Telemetry } from '../../ports/telemetry.ts';

/** A missing function or permission, which no retry cures. */
export class InvokeRefused extends Error {}

const WAIT_MS = { first: 100, max: 1_000, total: 5_000 };
/** After giving up, a process makes single attempts for this long, so that an outage does not slow every publish. */
const REST_MS = 60_000;

/** The result never rejects, and tells whether Lambda accepted the event. */
export function retryInvoke<Event>(
  invoke: (event: Event) => Promise<void>,
  { clock, telemetry }: { readonly clock: Clock; readonly telemetry: Telemetry },
): (event: Event) => Promise<boolean> {
  let restedMs = 0;
  return async (event) => {
    const isResting = clock.nowMs() < restedMs;
    const endMs = clock.elapsedMs() + WAIT_MS.total;
    for (let waitMs = WAIT_MS.first; ; waitMs = Math.min(2 * waitMs, WAIT_MS.max)) {
      const isLast = isResting || clock.elapsedMs() >= endMs;
      try {
        await invoke(event);
        return true;
      } catch (error) {
        const isRefused = error instanceof InvokeRefused;
        if (isRefused || isLast) {
          if (isRefused) telemetry.error('waking_failed', { error });
          else telemetry.warn('waking_failed', { reason: String(error) });
          break;
        }
      }
      await clock.wait(waitMs, new AbortController().signal);
    }
    if (!isResting) restedMs = clock.nowMs() + REST_MS;
    return false;
  };
}
