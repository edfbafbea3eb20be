/** Moves a manual clock only when nothing is left to run, so that the load of the machine cannot change a result. */
import process from 'node:process';
import { setImmediate } from 'node:timers/promises';
import type { ManualClock } from '../support/manual-clock.ts';

const RUN_MS_MAX = 3_600_000;

export class VirtualTime {
  readonly #clock: ManualClock;
  readonly #idleWaiters: (() => void)[] = [];

  constructor(clock: ManualClock) {
    this.#clock = clock;
  }

  /** Jumps from timer to timer until the work ends. The work must do no I/O. */
  async run<Result>(work: Promise<Result>): Promise<Result> {
    const endMs = this.#clock.elapsedMs() + RUN_MS_MAX;
    let hasEnded = false;
    void Promise.allSettled([work]).then(() => {
      hasEnded = true;
    });
    while (this.#clock.elapsedMs() < endMs) {
      do await setImmediate();
      while (process.getActiveResourcesInfo().includes('Immediate'));
      if (hasEnded) return await work;
      const stepMs = Math.ceil(this.#clock.untilNextMs());
      if (stepMs > 0 && this.#idleWaiters.length > 0) this.#idleWaiters.shift()();
      else await this.#clock.advance(stepMs);
    }
    throw new Error('the run hangs');
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#clock.alarm(ms, resolve));
  }

  /** Resolves when all other work waits for a later time. */
  idle(): Promise<void> {
    return new Promise((resolve) => this.#idleWaiters.push(resolve));
  }
}
