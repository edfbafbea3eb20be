/** A process spares the table for a minute after the table has throttled it. */
import type { Clock } from '../../../ports/clock.ts';

/** Long enough that optional work does not take the capacity back as soon as a burst is over. */
const THROTTLED_MS = 60_000;

export interface Throttling {
  readonly clock: Clock;
  /** The elapsed time at which the table last throttled a request of this process, or a read. */
  readonly throttledMs: (only?: 'read') => number;
}

export function isThrottled({ clock, throttledMs }: Throttling, only?: 'read'): boolean {
  return clock.elapsedMs() - throttledMs(only) < THROTTLED_MS;
}
