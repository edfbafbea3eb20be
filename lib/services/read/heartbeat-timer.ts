/**
 * Times a follower's pings (SPEC LR3). A ping follows a long silence, to reveal broken connections. It comes sooner after
 * non-matching messages were skipped, so that a resume does not scan them again.
 */
import { PING_EVERY_MS, PROGRESS_PING_EVERY_MS } from '../../core/log/limits.ts';
import type { Clock } from '../../ports/clock.ts';
import { type LinkedAbort, linkAbort } from '../../wire/linked-abort.ts';

export class HeartbeatTimer {
  readonly #clock: Clock;
  readonly #lifetime: AbortSignal;
  #sentMs: number;
  #isBehind = false;
  #endMs = 0;
  /** Both outlive a wait that ends early, so that a busy stream does not create them per event and follower. */
  #deadline: LinkedAbort | undefined;
  #alarm: { readonly atMs: number; cancel(): void } | undefined;

  constructor(clock: Clock, lifetime: AbortSignal) {
    this.#clock = clock;
    this.#lifetime = lifetime;
    this.#sentMs = clock.elapsedMs();
  }

  note(kind: 'batch' | 'gap' | 'ping' | 'advance'): void {
    this.#isBehind = kind === 'advance';
    if (!this.#isBehind) this.#sentMs = this.#clock.elapsedMs();
  }

  /** Whether skipped messages should be reported now. */
  isDue(): boolean {
    return this.#isBehind && this.#dueMs() <= this.#clock.elapsedMs();
  }

  /** Aborts when the next ping is due, after `msMax`, or with the follower's lifetime. */
  deadline(msMax: number): AbortSignal {
    this.#endMs = this.#dueMs();
    if (Number.isFinite(msMax))
      this.#endMs = Math.min(this.#endMs, this.#clock.elapsedMs() + msMax);
    if (this.#alarm === undefined || this.#alarm.atMs > this.#endMs) this.#arm(this.#endMs);
    this.#deadline ??= linkAbort(this.#lifetime);
    return this.#deadline.signal;
  }

  /** Whether the time of the latest deadline has passed. */
  hasExpired(): boolean {
    return this.#deadline === undefined;
  }

  close(): void {
    this.#alarm?.cancel();
    this.#deadline?.end();
  }

  #dueMs(): number {
    return this.#sentMs + (this.#isBehind ? PROGRESS_PING_EVERY_MS : PING_EVERY_MS);
  }

  #arm(atMs: number): void {
    this.#alarm?.cancel();
    const cancel = this.#clock.alarm(Math.max(atMs - this.#clock.elapsedMs(), 0), () => {
      this.#alarm = undefined;
      if (this.#endMs > Math.max(atMs, this.#clock.elapsedMs())) {
        this.#arm(this.#endMs);
        return;
      }
      this.#deadline?.end();
      this.#deadline = undefined;
    });
    this.#alarm = { atMs, cancel };
  }
}
