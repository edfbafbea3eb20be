/** Decides when `work` ends: on its signal, after a time, or when it is idle (SPEC LR11). */
import { invalid } from './client-error.ts';
import { type Duration, millisecondsOf } from './duration.ts';
import { type LinkedAbort, linkAbort } from './linked-abort.ts';
import type { Timer } from './timer.ts';

export interface StopOptions {
  /** Stops like `signal` after this time. Running handlers still finish. */
  readonly stopAfter?: Duration;
  /** Stops once no handler runs and no message is available: immediately with `true`, or after this long. */
  readonly stopWhenIdle?: boolean | Duration;
  readonly signal?: AbortSignal;
}

/** A longer `setTimeout` fires immediately. */
const TIMER_MS_MAX = 24 * 86_400_000;

export function parseMs(field: string, duration: Duration): number {
  const ms = millisecondsOf(duration);
  if (typeof ms === 'number' && ms <= TIMER_MS_MAX) return ms;
  throw invalid(
    field,
    `${field} must be milliseconds or a duration such as '90s' or '5m', of at most 24 days`,
  );
}

export class WorkStop {
  readonly #timer: Timer;
  readonly #abort: LinkedAbort;
  readonly #idleMs: number | undefined;
  readonly #cancelDeadline: (() => void) | undefined;
  #cancelIdle: (() => void) | undefined;
  #hasIdledEnough = false;
  #openClaims = 0;
  /** A claim that was open when the latest receive began can make messages available afterwards. */
  #receivedWhileBusy = false;

  constructor(timer: Timer, { stopAfter, stopWhenIdle = false, signal }: StopOptions) {
    const afterMs = stopAfter === undefined ? undefined : parseMs('stopAfter', stopAfter);
    if (stopWhenIdle !== false)
      this.#idleMs = stopWhenIdle === true ? 0 : parseMs('stopWhenIdle', stopWhenIdle);
    this.#timer = timer;
    this.#abort = linkAbort(signal);
    if (afterMs === undefined) return;
    if (afterMs > 0) this.#cancelDeadline = timer.after(afterMs, () => this.now());
    else this.now();
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get watchesIdle(): boolean {
    return this.#idleMs !== undefined;
  }

  now(): void {
    this.#cancelDeadline?.();
    this.#cancelIdle?.();
    this.#abort.end();
  }

  claimStarted(): void {
    this.#openClaims++;
    this.#cancelIdle?.();
    this.#cancelIdle = undefined;
    this.#hasIdledEnough = false;
  }

  claimEnded(): void {
    this.#openClaims--;
  }

  receiveStarted(): void {
    this.#receivedWhileBusy = this.#openClaims > 0;
  }

  /** Stops only after an empty receive, so the end of the idle time calls `wake` for a last one. */
  foundNothing(wake: () => void): 'sleep' | 'continue' {
    if (this.#idleMs === undefined || this.#openClaims > 0 || this.signal.aborted) return 'sleep';
    if (this.#receivedWhileBusy) return 'continue';
    if (this.#idleMs <= 0 || this.#hasIdledEnough) {
      this.now();
      return 'continue';
    }
    this.#cancelIdle ??= this.#timer.after(this.#idleMs, () => {
      this.#hasIdledEnough = true;
      wake();
    });
    return 'sleep';
  }
}
