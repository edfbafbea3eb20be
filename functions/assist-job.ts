/** Checks the event of an `assist` invocation, and does its job. */
import type { AssistEvent, AssistReport, TaskShare } from '../lib/ports/assistants.ts';
import { asFields } from '../lib/wire/fields.ts';
import { linkAbort } from '../lib/wire/linked-abort.ts';
import type { FunctionDependencies } from './components.ts';
import { catchUp } from './shared-loops.ts';

/** Ends at the caller's deadline, or when `signal` aborts. */
export async function runAssistJob(
  { store, components }: Pick<FunctionDependencies, 'store' | 'components'>,
  event: AssistEvent,
  signal: AbortSignal,
): Promise<AssistReport> {
  const { clock } = components;
  const stop = linkAbort(signal);
  const cancel = clock.alarm(Math.max(event.until_ms - clock.nowMs(), 0), () => stop.end());
  try {
    const { done, failed, overdueMs } = await (event.job === 'maintenance'
      ? store.maintenance.run(stop.signal, { share: event.sequences })
      : catchUp(components, event.loop, stop.signal));
    return { done, failed, overdueMs };
  } finally {
    cancel();
    stop.end();
  }
}

export function parseAssistEvent(event: unknown): AssistEvent {
  const { job, sequences, loop, until_ms } = asFields(event);
  if (typeof until_ms === 'number') {
    if (job === 'maintenance' && isShare(sequences)) return { job, sequences, until_ms };
    if (job === 'delivery' && typeof loop === 'string') return { job, loop, until_ms };
  }
  throw new Error(
    'the event must have until_ms, and a job with its sequences or loop; to start scheduled work, invoke maintain or deliver',
  );
}

function isShare(value: unknown): value is TaskShare {
  const areIds = (ids: unknown): boolean =>
    Array.isArray(ids) && ids.every((id) => typeof id === 'string');
  return Array.isArray(value) && value.every(areIds);
}
