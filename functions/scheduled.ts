/**
 * Wraps a scheduled function: stops before the Lambda timeout and logs a summary. Individual failures are logged and
 * retried later; a failure of the whole run is logged and thrown, so that Lambda counts it too.
 */

import type { Assistants } from '../lib/ports/assistants.ts';
import { type FunctionDependencies, functionDependencies } from './components.ts';
import { writeLogLine } from './log-lines.ts';
import { RunAssistants } from './run-assistants.ts';
import type { RuntimeContext } from './runtime.ts';

/** Time for in-flight work to finish. */
const RESERVED_MS = 5_000;

export interface Summary {
  readonly done: number;
  readonly failed: number;
  /** The worst lateness of each kind of work, by its field in the log line. */
  readonly overdue: Readonly<Record<string, number>>;
}

type Work<Result> = (
  dependencies: FunctionDependencies,
  signal: AbortSignal,
  assistants: Assistants,
) => Promise<Result>;

interface EndedRun<Result> {
  readonly result: Result;
  readonly tookMs: number;
  /** The number of its calls of `assist`. */
  readonly assists: number;
}

export function scheduled(event: string, work: Work<Summary>) {
  return async (_event: unknown, context: RuntimeContext): Promise<void> => {
    const { result, tookMs, assists } = await runBeforeTimeout(context, work);
    const { done, failed, overdue } = result;
    const shared = assists > 0 && { assists };
    writeLogLine({ level: 'info', event, done, failed, ...overdue, ...shared, took_ms: tookMs });
  };
}

export async function runBeforeTimeout<Result>(
  context: RuntimeContext,
  work: Work<Result>,
): Promise<EndedRun<Result>> {
  const dependencies = await functionDependencies();
  const { clock } = dependencies.components;
  const beganMs = clock.elapsedMs();
  const stop = new AbortController();
  const leftMs = Math.max(context.getRemainingTimeInMillis() - RESERVED_MS, 0);
  const cancel = clock.alarm(leftMs, () => stop.abort());
  const assistants = new RunAssistants(dependencies, leftMs);
  try {
    const result = await work(dependencies, stop.signal, assistants);
    return { result, tookMs: Math.round(clock.elapsedMs() - beganMs), assists: assistants.calls };
  } catch (error) {
    dependencies.telemetry.error('run_failed', { error });
    throw error;
  } finally {
    cancel();
  }
}
