/** The pause of `work` between one claim and its request for the next. */
import { type Timer, wait } from '../shared/timer.ts';

/**
 * Waits one tick, so that handlers that finish in it share the next claim. A message that arrives meanwhile waits too,
 * so the wait ends early when the only `running` claim ends.
 */
export function waitForHandlers(
  timer: Timer,
  running: ReadonlySet<Promise<void>>,
  signal: AbortSignal,
): Promise<void> {
  const after: Timer['after'] = (ms, end) => {
    if (running.size <= 1) Promise.all(running).then(end, end);
    return timer.after(ms, end);
  };
  return wait({ after }, 0, signal);
}
