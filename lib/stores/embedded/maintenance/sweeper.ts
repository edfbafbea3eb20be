/** Drains the removal queue in the background, pausing between steps for commits. Failed steps are retried. */
import type { StoreWriter } from '../writer/store-writer.ts';

/** With 256 runs per step, this allows up to 25,000 runs per second. */
const PAUSE_MS = 10;
/** Keep retrying slowly, because an operator may free a full disk. */
const RETRY_MS = 5_000;
/** Streams take turns, so after fewer failures in a row the next step may well succeed. */
const FAILURES_MAX = 16;

export class Sweeper {
  #target: { readonly writer: StoreWriter; readonly failed: (error: unknown) => void } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #failures = 0;
  #reportedMs = Number.NEGATIVE_INFINITY;

  /** Sweeps immediately, to finish removals left by an earlier process. */
  start(writer: StoreWriter, failed: (error: unknown) => void): void {
    this.#target = { writer, failed };
    this.wake();
  }

  readonly wake = (): void => this.#after(PAUSE_MS);

  stop(): void {
    this.#target = undefined;
    clearTimeout(this.#timer);
  }

  #after(ms: number): void {
    if (this.#target === undefined) return;
    this.#timer ??= setTimeout(() => void this.#step(), ms).unref();
  }

  async #step(): Promise<void> {
    this.#timer = undefined;
    try {
      if (await this.#target?.writer.call('sweep')) this.#after(PAUSE_MS);
      this.#failures = 0;
    } catch (error) {
      this.#report(error);
      this.#failures = (this.#failures + 1) % FAILURES_MAX;
      this.#after(this.#failures === 0 ? RETRY_MS : PAUSE_MS);
    }
  }

  #report(error: unknown): void {
    const nowMs = performance.now();
    if (nowMs - this.#reportedMs < RETRY_MS) return;
    this.#reportedMs = nowMs;
    this.#target?.failed(error);
  }
}
