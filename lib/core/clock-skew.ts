/** Recognizes times that were stored before the wall clock was set back (SPEC CL1). */

/** How far the clocks of two instances may differ. */
export const CLOCK_SKEW_MS = 60_000;

/** Whether the time is further ahead than a wait of `longestMs` on another instance's clock explains. */
export function isAhead(timeMs: number, nowMs: number, longestMs = 0): boolean {
  return timeMs > nowMs + longestMs + CLOCK_SKEW_MS;
}

/** Whether a wait of at most `longestMs` is still running. */
export function isWaiting(untilMs: number, nowMs: number, longestMs: number): boolean {
  return nowMs < untilMs && !isAhead(untilMs, nowMs, longestMs);
}
