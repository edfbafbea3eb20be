/** The cost of key order: a claim that meets a key in flight defers that key's messages, in rows (SPEC S13). */
import type { Units } from './operation-units.ts';
import { keysOf } from './volume.ts';
import type { Workload } from './workload.ts';

/** For a claim that defers messages: it writes their row, and a later claim removes it. Fitted to the fleet model. */
export const DEFERRAL_UNITS: Units = { puts: 0, gets: 0, writeUnits: 15, readUnits: 0 };

/** The expected messages of a claim whose key is in flight. */
export function conflicts(workload: Workload, claimed: number, inFlight: number): number {
  return (claimed * inFlight) / keysOf(workload);
}

/** The chance of at least one conflict. */
export function chanceOf(expectedConflicts: number): number {
  return -Math.expm1(-expectedConflicts);
}
