/**
 * Runs scheduled work in a long-lived process. Several processes may share a store; each finds the others' work by
 * polling.
 */

import { watchSteps } from '../../ports/clock.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Components } from '../components.ts';
import { AFTER_FAILURE_MS, DUE_WORK, type DueWork } from './due-work.ts';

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

export const CLOCK_CHECK_MS = 1_000;

/** Call the returned function every {@link CLOCK_CHECK_MS}. After a step of the wall clock, it logs it and wakes every loop. */
export function createClockCheck({ components, telemetry }: LoopDependencies): () => void {
  const takeStep = watchSteps(components.clock);
  return () => {
    const stepMs = takeStep();
    if (stepMs === 0) return;
    telemetry.warn('clock_stepped', { step_ms: stepMs });
    for (const work of DUE_WORK) work.alarm(components).notice(0);
  };
}
