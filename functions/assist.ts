/** Takes over a part of a run of `maintain` or `deliver`, which waits for the report. It invokes no further assistant. */
import type { AssistReport } from '../lib/ports/assistants.ts';
import { parseAssistEvent, runAssistJob } from './assist-job.ts';
import { functionDependencies } from './components.ts';
import { writeLogLine } from './log-lines.ts';
import { type RuntimeContext, startDuringInit } from './runtime.ts';
import { runBeforeTimeout } from './scheduled.ts';

startDuringInit(functionDependencies);

export async function handler(input: unknown, context: RuntimeContext): Promise<AssistReport> {
  const event = parseAssistEvent(input);
  const { result, tookMs } = await runBeforeTimeout(context, (dependencies, signal) =>
    runAssistJob(dependencies, event, signal),
  );
  const { done, failed } = result;
  writeLogLine({ level: 'info', event: 'assisted', job: event.job, done, failed, took_ms: tookMs });
  return result;
}
