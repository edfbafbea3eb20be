/** A simulated process as the scheduler sees it. */
import type { Faults } from './faults.ts';

export interface Actor {
  readonly name: string;
  readonly faults: Faults;
  isCrashed: boolean;
  /** The simulated time before which the process takes no step. */
  stalledUntilMs: number;
}

export interface Step {
  readonly actor: Actor;
  readonly label: string;
  /** A network step still runs if its sender has crashed or is stalled. */
  readonly place: 'process' | 'network';
  /** The earliest simulated time for the step. */
  readonly dueMs: number;
  readonly run: () => void;
}

/** The first moment at which the step can be taken. */
export function readyAtMs({ actor, place, dueMs }: Step): number {
  return place === 'process' ? Math.max(dueMs, actor.stalledUntilMs) : dueMs;
}
