/** Decides when `work` ends: on its signal, after a time, or when it is idle (SPEC LR11, K14). */

import { type LinkedAbort, linkAbort } from '../../wire/linked-abort.ts';
import { invalid } from '../shared/client-error.ts';
import { type Duration, millisecondsOf } from '../shared/duration.ts';
import type { Timer } from '../shared/timer.ts';

export interface StopOptions {
  /** Stops like `signal` after this time. Running handlers still finish. */
  readonly stopAfter?: Duration;
  /** Stops once no handler runs and no message is available: immediately with `true`, or after this long. It first waits for each turn of a key's rate that comes before `stopAfter`, or without that, within 5 s. */
  readonly stopWhenIdle?: boolean | Duration;
  readonly signal?: AbortSignal;
}

/** A longer `setTimeout` fires immediately. */
const TIMER_MS_MAX = 24 * 86_400_000;

/** Without `stopAfter`, an idle worker waits this long for the rate of a key. */
const NEAR_TURN_MS_MAX = 5_000;

/** Why a worker stopped by itself. */
type StopCause = 'idle' | 'time';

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
  /** When `stopAfter` ends, on the monotonic clock. */
  readonly #endMs: number | undefined;
  #cause: StopCause | undefined;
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
    this.#endMs = this.#nowMs() + afterMs;
    if (afterMs > 0) this.#cancelDeadline = timer.after(afterMs, () => this.#stopFor('time'));
    else this.now();
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  get watchesIdle(): boolean {
    return this.#idleMs !== undefined;
  }

  /** Undefined while the worker runs, and after its signal or an error has stopped it. */
  get cause(): StopCause | undefined {
    return this.#cause;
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
  foundNothing(wake: () => void): 'sleep' | 'continue';
  /** `await_turn`: only a message that waits for its rate keeps the worker. */
  foundNothing(wake: () => void, turnAfterMs: number): 'sleep' | 'continue' | 'await_turn';
  foundNothing(
    wake: () => void,
    turnAfterMs = Number.POSITIVE_INFINITY,
  ): 'sleep' | 'continue' | 'await_turn' {
    if (this.#idleMs === undefined || this.#openClaims > 0 || this.signal.aborted) return 'sleep';
    if (this.#receivedWhileBusy) return 'continue';
    if (this.#idleMs <= 0 || this.#hasIdledEnough) {
      if (this.#comesInTime(turnAfterMs)) return 'await_turn';
      this.#stopFor('idle');
      return 'continue';
    }
    this.#cancelIdle ??= this.#timer.after(this.#idleMs, () => {
      this.#hasIdledEnough = true;
      wake();
    });
    return 'sleep';
  }

  #comesInTime(turnAfterMs: number): boolean {
    if (this.#endMs === undefined) return turnAfterMs <= NEAR_TURN_MS_MAX;
    return this.#nowMs() + turnAfterMs < this.#endMs;
  }

  #stopFor(cause: StopCause): void {
    if (!this.signal.aborted) this.#cause = cause;
    this.now();
  }

  #nowMs(): number {
    return this.#timer.now?.() ?? 0;
  }
}
