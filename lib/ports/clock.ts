/** The source of time. Tests inject a manual clock. */

export interface Clock {
  /** Unix time in milliseconds. May move backwards; SPEC O18 holds regardless. */
  nowMs(): number;

  /** Monotonic time in fractional milliseconds, for measuring durations. */
  elapsedMs(): number;

  /** Calls `ring` after `ms` of elapsed time. Returns a function that cancels the alarm. */
  alarm(ms: number, ring: () => void): () => void;

  /** Resolves after `ms` of elapsed time, or as soon as `signal` aborts; never rejects. */
  wait(ms: number, signal: AbortSignal): Promise<void>;
}

/** Smaller steps are within the tolerance of leases and schedules. */
const STEP_MS_MIN = 2_000;

/** The returned function gives the step of the wall clock since its previous call, or 0. */
export function watchSteps(clock: Clock): () => number {
  let lastMs = clock.nowMs() - clock.elapsedMs();
  return () => {
    const originMs = clock.nowMs() - clock.elapsedMs();
    const stepMs = Math.round(originMs - lastMs);
    lastMs = originMs;
    return Math.abs(stepMs) >= STEP_MS_MIN ? stepMs : 0;
  };
}
