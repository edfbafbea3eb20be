/**
 * Runs scheduled work in a long-lived process. Several processes may share a store; each finds the others' work by
 * polling.
 */
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Components } from '../components.ts';
import { AFTER_FAILURE_MS, type DueWork } from './due-work.ts';

export interface LoopDependencies {
  readonly components: Components;
  readonly telemetry: Telemetry;
  /** The polling interval. */
  readonly everyMs: number;
}

/** Resolves after `signal` aborts and the current run ends. Never rejects. */
export async function runDeadlineLoop(
  { components, telemetry, everyMs }: LoopDependencies,
  work: DueWork,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = components;
  while (!signal.aborted) {
    const pollMs = clock.nowMs() + everyMs;
    const pass = await work.run(components, pollMs, signal).catch((error: unknown) => {
      telemetry.error(work.failure, { error });
    });
    const nextMs = !pass || pass.isBlocked ? clock.nowMs() + AFTER_FAILURE_MS : pass.nextDueMs;
    await work.alarm(components).until(Math.min(nextMs ?? pollMs, pollMs), signal);
  }
}
