/**
 * Wraps a scheduled function: stops before the Lambda timeout and logs a summary. Individual failures are logged and
 * retried later; a failure of the whole run is logged and thrown, so that Lambda counts it too.
 */
import { type FunctionDependencies, functionDependencies } from './components.ts';
import { writeLogLine } from './log-lines.ts';
import type { RuntimeContext } from './runtime.ts';

/** Time for in-flight work to finish. */
const RESERVED_MS = 5_000;

export interface Summary {
  readonly done: number;
  readonly failed: number;
  /** The worst lateness of each kind of work, by its field in the log line. */
  readonly overdue: Readonly<Record<string, number>>;
}

type Work = (dependencies: FunctionDependencies, signal: AbortSignal) => Promise<Summary>;

export function scheduled(event: string, work: Work) {
  return async (_event: unknown, context: RuntimeContext): Promise<void> => {
    const dependencies = await functionDependencies();
    const { clock } = dependencies.components;
    const beganMs = clock.elapsedMs();
    const stop = new AbortController();
    const leftMs = Math.max(context.getRemainingTimeInMillis() - RESERVED_MS, 0);
    const cancel = clock.alarm(leftMs, () => stop.abort());
    try {
      const { done, failed, overdue } = await work(dependencies, stop.signal);
      const tookMs = Math.round(clock.elapsedMs() - beganMs);
      writeLogLine({ level: 'info', event, done, failed, ...overdue, took_ms: tookMs });
    } catch (error) {
      dependencies.telemetry.error('run_failed', { error });
      throw error;
    } finally {
      cancel();
    }
  };
}
