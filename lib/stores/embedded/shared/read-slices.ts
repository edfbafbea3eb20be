/**
 * Makes a loop of reads yield to the event loop (SPEC FL5). Reads are synchronous, so their promises resolve as
 * microtasks, and a caller that awaits thousands of them would otherwise block all other requests.
 */
import { nextTick } from 'node:process';
import type { Clock } from '../../../ports/clock.ts';

const SLICE_MS_MAX = 10;

export class ReadSlices {
  readonly #clock: Pick<Clock, 'elapsedMs'>;
  /** The time of the first read since the microtask queue was last empty. */
  #startMs: number | undefined;
  #pause: Promise<void> | undefined;

  constructor(clock: Pick<Clock, 'elapsedMs'>) {
    this.#clock = clock;
  }

  /** Undefined if a read may run now. All reads share a pause, so they keep their order and share the next slice. */
  pause(): Promise<void> | undefined {
    if (this.#pause !== undefined) return this.#pause;
    const nowMs = this.#clock.elapsedMs();
    if (this.#startMs === undefined) {
      this.#startSlice(nowMs);
    } else if (nowMs - this.#startMs >= SLICE_MS_MAX) {
      this.#pause = new Promise((resolve) => setImmediate(resolve)).then(() => {
        this.#pause = undefined;
        this.#startSlice(this.#clock.elapsedMs());
      });
    }
    return this.#pause;
  }

  #startSlice(nowMs: number): void {
    this.#startMs = nowMs;
    // Runs once the microtasks have ended, so that separate requests do not add up to a slice.
    nextTick(() => {
      this.#startMs = undefined;
    });
  }
}
