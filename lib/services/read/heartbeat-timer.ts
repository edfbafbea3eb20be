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
  /** Ends the current wait, which lasts until `#endMs` at most. */
  #resolve: ((cause: 'change' | 'silence') => void) | undefined;
  #endMs = 0;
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
    this.#endMs = this.#clock.elapsedMs() + Math.min(this.#silenceMs(), msMax);
    if (this.#alarm === undefined || this.#alarm.atMs > this.#endMs) this.#arm(this.#endMs);
    void change.then(this.#onChange);
    return new Promise(this.#begin);
  }

  readonly #begin = (resolve: (cause: 'change' | 'silence') => void): void => {
    this.#resolve = resolve;
  };

  readonly #onChange = (): void => {
    this.#resolve?.('change');
    this.#resolve = undefined;
  };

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
      if (this.#resolve === undefined) return;
      if (this.#endMs > Math.max(atMs, this.#clock.elapsedMs())) this.#arm(this.#endMs);
      else this.#resolve('silence');
    });
    this.#alarm = { atMs, cancel };
  }
}
