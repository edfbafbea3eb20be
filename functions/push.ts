/** Runs push runners. The API, `deliver` and a predecessor invoke it for one stream, or for a slot that many share. */
import { streamId } from '../lib/core/log/ids.ts';
import type { PushEvent } from '../lib/ports/push.ts';
import { runInvocation } from '../lib/services/push/start-runners.ts';
import { functionDependencies } from './components.ts';
import { writeLogLine } from './log-lines.ts';
import { type RuntimeContext, startDuringInit } from './runtime.ts';
import { scheduled } from './scheduled.ts';

/** Leaves the rest of the function's 15 minutes to calls, which can take five. */
const CLAIMING_MS = 9 * 60_000;

startDuringInit(functionDependencies);

export function handler(event: PushEvent, context: RuntimeContext) {
  // A crash or a timeout logs no name, so this line precedes it.
  const onNamed = (stream: string) =>
    writeLogLine({
      level: 'info',
      event: 'push_started',
      stream,
      request_id: context.awsRequestId,
    });
  const run = scheduled('pushed', async (dependencies, abandon) => {
    const invocation = {
      event: { ...event, stream_id: streamId(event.stream_id) },
      claimingMs: CLAIMING_MS,
      abandon,
      onNamed,
    };
    return { done: await runInvocation(dependencies, invocation), failed: 0, overdue: {} };
  });
  return run(event, context);
}
