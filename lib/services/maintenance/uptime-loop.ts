/** Records that a server is running, however long its `--maintain-every` is (SPEC CL8). */
import { RECORD_EVERY_MS } from '../../core/uptime.ts';
import { type Clock, watchSteps } from '../../ports/clock.ts';
import type { Meter } from '../../ports/meter.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { UptimeStore } from '../../ports/uptime.ts';

const STEP_CHECK_MS = 1_000;

export interface UptimeLoopDependencies {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly telemetry: Telemetry;
}

/** Resolves after `signal` aborts and the last record is stored. Never rejects. */
export async function runUptimeLoop(
  uptime: UptimeStore,
  { clock, meter, telemetry }: UptimeLoopDependencies,
  signal: AbortSignal,
): Promise<void> {
  const downtime = meter.counter({
    name: 'varve_downtime_seconds_total',
    help: 'Stops, restores and forward steps of the clock that this server has found. They prolong periods of disuse.',
  });
  async function record(): Promise<void> {
    try {
      downtime.add((await uptime.record()).foundMs / 1_000);
    } catch (error) {
      telemetry.error('uptime_not_recorded', { error });
    }
  }
  const takeStep = watchSteps(clock);
  const startedMs = clock.elapsedMs();
  let dueMs = startedMs;
  while (!signal.aborted) {
    const elapsedMs = clock.elapsedMs();
    if (takeStep() !== 0 || elapsedMs >= dueMs) {
      // The interval doubles at first, so that a server that keeps crashing records half of its running time.
      dueMs = elapsedMs + Math.min(elapsedMs - startedMs, RECORD_EVERY_MS);
      await record();
    }
    await clock.wait(STEP_CHECK_MS, signal);
  }
  await record();
}
