/** Wakes a background loop early when this process accepts work with an earlier deadline. */
import { type Clock, watchSteps } from '../../ports/clock.ts';

export class DueAlarm {
  readonly #clock: Clock;
  #noticedMs = Number.POSITIVE_INFINITY;
  #wake: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  notice(dueMs: number): void {
    if (dueMs >= this.#noticedMs) return;
    this.#noticedMs = dueMs;
    this.#wake?.();
  }

  /** Resolves at `atMs`, at the earliest deadline noticed since the last call, or when `signal` aborts. A step back of the clock does not prolong it. */
  async until(atMs: number, signal: AbortSignal): Promise<void> {
    const takeStep = watchSteps(this.#clock);
    while (!signal.aborted) {
      const leftMs = Math.min(atMs, this.#noticedMs) - this.#clock.nowMs();
      if (leftMs <= 0) break;
      // A push runner waits once for each message, and an abort controller would cost more than the rest of this.
      const { promise, resolve } = Promise.withResolvers<unknown>();
      const wake = () => resolve(undefined);
      const cancel = this.#clock.alarm(Math.ceil(leftMs), wake);
      this.#wake = wake;
      signal.addEventListener('abort', wake);
      await promise;
      signal.removeEventListener('abort', wake);
      cancel();
      if (takeStep() < 0) break;
    }
    this.#wake = undefined;
    this.#noticedMs = Number.POSITIVE_INFINITY;
  }
}
