/** Runs a store's maintenance periodically. Several processes may do so for the same store. */
import type { Clock } from '../../ports/clock.ts';
import type { Maintenance } from '../../ports/maintenance.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Waker } from '../../ports/waker.ts';
import { linkAbort } from '../../wire/linked-abort.ts';

/** The minimum pause, which batches urgent work that arrives one segment at a time. */
const PAUSE_MS = 250;

export interface MaintenanceLoopDependencies {
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  readonly waker: Waker;
  /** Between the end of a run and the beginning of the next. */
  readonly everyMs: number;
}

/** Resolves after `signal` aborts and the current run ends. Never rejects. */
export async function runMaintenanceLoop(
  maintenance: Maintenance,
  { clock, telemetry, waker, everyMs }: MaintenanceLoopDependencies,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    await waitForNextRun(maintenance, { clock, everyMs }, signal);
    if (signal.aborted) return;
    try {
      const { trimmed } = await maintenance.run(signal);
      // Let followers report the gap immediately (SPEC O16).
      for (const streamId of trimmed) waker.wake(streamId);
    } catch (error) {
      telemetry.error('maintenance_failed', { error });
    }
  }
}

/** Waits for `everyMs`, or less if the store has urgent work. */
async function waitForNextRun(
  maintenance: Maintenance,
  { clock, everyMs }: Pick<MaintenanceLoopDependencies, 'clock' | 'everyMs'>,
  signal: AbortSignal,
): Promise<void> {
  const pauseMs = Math.min(PAUSE_MS, everyMs);
  await clock.wait(pauseMs, signal);
  const waiting = linkAbort(signal);
  const unsubscribe = maintenance.onRequest?.(waiting.end);
  await clock.wait(everyMs - pauseMs, waiting.signal);
  unsubscribe?.();
  waiting.end();
}
