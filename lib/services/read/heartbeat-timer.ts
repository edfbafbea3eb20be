/**
 * Times a follower's pings (SPEC LR3). A ping follows a long silence, to reveal broken connections. It comes sooner after
 * non-matching messages were skipped, so that a resume does not scan them again.
 */
import { PING_EVERY_MS, PROGRESS_PING_EVERY_MS } from '../../core/log/limits.ts';
import type { Clock } from '../../ports/clock.ts';

export class HeartbeatTimer {
  readonly #clock: Clock;
  #sentMs: number;
  #isBehind = false;
  /** The current wait. */
  #waiting: { readonly endMs: number; expire(): void } | undefined;
  /** Outlives a wait that ends early, so that a busy stream does not set one per event and follower. */
  #alarm: { readonly atMs: number; cancel(): void } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#sentMs = clock.elapsedMs();
  }

  note(kind: 'batch' | 'gap' | 'ping' | 'advance'): void {
    this.#isBehind = kind === 'advance';
    if (!this.#isBehind) this.#sentMs = this.#clock.elapsedMs();
  }

  /** Whether skipped messages should be reported now. */
  isDue(): boolean {
    return this.#isBehind && this.#silenceMs() <= 0;
  }

  /** Waits for `change` until the next ping is due, and for at most `msMax`. */
  wait(change: Promise<void>, msMax: number): Promise<'change' | 'silence'> {
    return new Promise((resolve) => {
      const endMs = this.#clock.elapsedMs() + Math.min(this.#silenceMs(), msMax);
      this.#waiting = { endMs, expire: () => resolve('silence') };
      if (this.#alarm === undefined || this.#alarm.atMs > endMs) this.#arm(endMs);
      void change.then(() => {
        this.#waiting = undefined;
        resolve('change');
      });
    });
  }

  close(): void {
    this.#alarm?.cancel();
  }

  #silenceMs(): number {
    if (!this.#isBehind) return PING_EVERY_MS;
    return this.#sentMs + PROGRESS_PING_EVERY_MS - this.#clock.elapsedMs();
  }

  #arm(atMs: number): void {
    this.#alarm?.cancel();
    const cancel = this.#clock.alarm(atMs - this.#clock.elapsedMs(), () => {
      this.#alarm = undefined;
      const waiting = this.#waiting;
      if (waiting !== undefined && waiting.endMs > Math.max(atMs, this.#clock.elapsedMs())) {
        this.#arm(waiting.endMs);
      } else {
        waiting?.expire();
      }
    });
    this.#alarm = { atMs, cancel };
  }
}
