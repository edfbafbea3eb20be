/** Decides whether a push call starts another message, or returns the rest (SPEC LR15, LR41, LR42). */

import { GROWN_CALL_MS } from '../../wire/pushed-batch.ts';
import { PUSH_REJECTIONS_MAX } from '../../wire/request-limits.ts';
import type { Timer } from '../shared/timer.ts';

interface CallTerms {
  readonly usableMs: number;
  /** The call has more messages than its user asked for. */
  readonly hasGrown: boolean;
}

export class CallBudget {
  readonly #nowMs: () => number;
  readonly #startMs: number;
  readonly #terms: CallTerms;
  #slowestMs = 0;
  #failures = 0;
  #hasStarted = false;

  constructor(timer: Timer, terms: CallTerms) {
    this.#nowMs = () => timer.now?.() ?? 0;
    this.#startMs = this.#nowMs();
    this.#terms = terms;
  }

  /** Expects the next message to take as long as the slowest so far. */
  fitsAnother(): boolean {
    if (!this.#hasStarted) return true;
    const { usableMs, hasGrown } = this.#terms;
    const elapsedMs = this.#nowMs() - this.#startMs;
    // Other calls can take the rest. More failures would also lose their reasons, and use up attempts during an outage.
    if (hasGrown && (elapsedMs >= GROWN_CALL_MS || this.#failures >= PUSH_REJECTIONS_MAX))
      return false;
    return elapsedMs + this.#slowestMs < usableMs;
  }

  async measure(work: () => unknown): Promise<void> {
    const startMs = this.#nowMs();
    this.#hasStarted = true;
    try {
      await work();
    } catch (error) {
      this.#failures++;
      throw error;
    } finally {
      this.#slowestMs = Math.max(this.#slowestMs, this.#nowMs() - startMs);
    }
  }
}
