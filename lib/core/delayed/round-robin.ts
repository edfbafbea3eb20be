/**
 * Keeps one target's backlog from delaying the other targets of its shard (SPEC L18). In each *round*, a target gets one
 * plan with its bulks. A plan always has a target's oldest messages, so no guarantee depends on this state.
 */

export interface ServedPlan {
  /** The targets that have bulks in the plan. Skipping single messages would cost as many reads as releasing them. */
  readonly bulkTargets: readonly string[];
  readonly lastDueMs: number;
  /** Due messages did not fit in the plan. */
  readonly isFull: boolean;
}

export class RoundRobin {
  readonly #served = new Set<string>();
  #startMs = 0;

  /** The targets that the next plan skips, if any other has a due message. */
  get served(): ReadonlySet<string> {
    return this.#served;
  }

  record({ bulkTargets, lastDueMs, isFull }: ServedPlan, nowMs: number): void {
    if (this.#served.size === 0) this.#startMs = nowMs;
    // Without the limit in time, ever new targets could prolong a round without end.
    const continues = isFull && bulkTargets.length > 0 && lastDueMs <= this.#startMs;
    if (continues) for (const target of bulkTargets) this.#served.add(target);
    else this.endRound();
  }

  endRound(): void {
    this.#served.clear();
  }
}
