/** Bounds the last requests of a stopping loop, so that a silent service cannot delay a shutdown (SPEC LR13). */

import { type LinkedAbort, linkAbort } from '../../wire/linked-abort.ts';
import { ClientError } from './client-error.ts';
import type { Timer } from './timer.ts';

/** Leaves time for the application's own cleanup before a supervisor kills it, commonly after 10 s. */
export const STOP_DEADLINE_MS = 5_000;

/** Once the deadline has passed without a response, later requests only find out whether the service is back. */
export const SILENT_DEADLINE_MS = 500;

/** The reason of the requests that the deadline ended. */
export class StopExpired extends ClientError {
  constructor() {
    super(`no response within ${STOP_DEADLINE_MS} ms of stopping`, {
      code: 'connection_failed',
      sideEffects: 'possible',
    });
  }
}

/** Starts once the loop is stopped and no handler runs. It begins suspended. */
export class StopDeadline {
  readonly #timer: Timer;
  readonly #stop: AbortSignal;
  readonly #requests = new Set<LinkedAbort>();
  #handlers = 0;
  #isSuspended = true;
  #hasExpired = false;
  /** The deadline has passed, and no request has succeeded since. */
  #isSilent = false;
  #cancel: (() => void) | undefined;

  constructor(timer: Timer, stop: AbortSignal) {
    this.#timer = timer;
    this.#stop = stop;
    stop.addEventListener('abort', () => this.#update(), { once: true });
  }

  get hasExpired(): boolean {
    return this.#hasExpired;
  }

  /** Runs a request with its retries. Rejects with {@link StopExpired} at the deadline. */
  async limit<Result>(
    signal: AbortSignal,
    send: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    if (this.#hasExpired) throw new StopExpired();
    const request = linkAbort(signal);
    this.#requests.add(request);
    this.#update();
    try {
      const result = await send(request.signal);
      if (this.#isSilent && !this.#hasExpired) this.#restart();
      return result;
    } finally {
      request.end();
      this.#requests.delete(request);
      this.#update();
    }
  }

  async afterHandler(run: () => unknown): Promise<void> {
    this.#handlers++;
    try {
      await run();
    } finally {
      this.#handlers--;
      this.#update();
    }
  }

  /** Call when the caller's code takes over. Until `resume`, the time counts only while a request is open. */
  suspend(): void {
    this.#isSuspended = true;
    this.#update();
  }

  resume(): void {
    this.#isSuspended = false;
    this.#update();
  }

  #update(): void {
    if (!this.#stop.aborted || this.#timer.now === undefined) return;
    if (this.#handlers === 0 && (!this.#isSuspended || this.#requests.size > 0)) {
      const ms = this.#isSilent ? SILENT_DEADLINE_MS : STOP_DEADLINE_MS;
      this.#cancel ??= this.#timer.after(ms, () => this.#expire());
      return;
    }
    this.#cancel?.();
    this.#cancel = undefined;
    this.#hasExpired = false;
  }

  #restart(): void {
    this.#isSilent = false;
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #expire(): void {
    this.#isSilent = true;
    this.#hasExpired = true;
    for (const request of this.#requests) request.end(new StopExpired());
  }
}
