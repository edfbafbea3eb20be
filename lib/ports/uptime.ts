/** The record of a store's downtime, which every deadline that deletes data consults (SPEC CL8). Failures are StoreErrors. */
import type { ClockReading, Uptime } from '../core/uptime.ts';
import type { Clock } from './clock.ts';

export interface UptimeStore {
  /** Includes downtime that has not been recorded yet. Writes nothing. */
  load(): Promise<Uptime>;
  /** Stores that the service is running. Only a process that runs maintenance may call it. */
  record(): Promise<Uptime>;
}

export function readClock(clock: Pick<Clock, 'nowMs' | 'elapsedMs'>): ClockReading {
  return { nowMs: clock.nowMs(), elapsedMs: clock.elapsedMs() };
}
