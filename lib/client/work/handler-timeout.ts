/** Fails a worker's handler after its `timeout`, and tracks the ordered ones that keep running (SPEC LR20). */

import { linkAbort } from '../../wire/linked-abort.ts';
import { ignored } from '../resources/group-request.ts';
import { invalid } from '../shared/client-error.ts';
import type { Duration } from '../shared/duration.ts';
import { handlerContext } from '../shared/handler-context.ts';
import { type Timer, wait } from '../shared/timer.ts';
import type { DeliveredMessage } from './received.ts';
import type { Handler } from './work.ts';
import { parseMs } from './work-stop.ts';

export interface TimeoutOption {
  /**
   * The time for one message, unlimited by default. After it, the handler's signal aborts and the message fails with
   * `TimeoutError`. If the message is ordered, the worker takes no other until that handler has ended.
   */
  readonly timeout?: Duration | undefined;
}

/** Has the type of a push call's timeout. */
export class HandlerTimeout extends Error {
  override readonly name = 'TimeoutError';

  constructor(ms: number) {
    super(`the handler did not finish within its timeout of ${ms} ms`);
  }
}

interface ClaimOfHandler {
  readonly signal: AbortSignal;
  readonly isOrdered: (message: DeliveredMessage) => boolean;
}

export function timeoutsOf(timer: Timer, { timeout }: TimeoutOption): HandlerTimeouts | undefined {
  if (timeout === undefined || timeout === null) return undefined;
  const ms = parseMs('timeout', timeout);
  if (ms > 0) return new HandlerTimeouts(timer, ms);
  throw invalid('timeout', "timeout must be above 0, as in '30s'; omit it to allow any time");
}

export class HandlerTimeouts {
  readonly #timer: Timer;
  readonly #ms: number;
  /** The ordered messages whose handlers still run after their timeout, each with the end of its handler. */
  readonly #abandoned = new Map<DeliveredMessage, Promise<unknown>>();

  constructor(timer: Timer, ms: number) {
    this.#timer = timer;
    this.#ms = ms;
  }

  /** A message whose handler could still overtake its successors. */
  get abandoned(): DeliveredMessage | undefined {
    return this.#abandoned.keys().next().value;
  }

  /** For the messages of one claim. The result rejects at the timeout, whatever the handler does later. */
  limit(handler: Handler, claim: ClaimOfHandler): Handler {
    return (message, context) => {
      const controller = new AbortController();
      const signal = AbortSignal.any([claim.signal, controller.signal]);
      const run = async (): Promise<unknown> =>
        await handler(message, handlerContext(signal, context.group));
      return new Promise((resolve, reject) => {
        const cancel = this.#timer.after(this.#ms, () => {
          const error = new HandlerTimeout(this.#ms);
          if (claim.isOrdered(message)) this.#abandon(message, work);
          reject(error);
          controller.abort(error);
        });
        const work = run().finally(cancel);
        work.then(resolve, reject);
      });
    };
  }

  /** Resolves when the abandoned handlers have ended, when the signal aborts, or after `limitMs`. */
  async whenEnded(signal: AbortSignal, limitMs: number): Promise<void> {
    const waiting = linkAbort(signal);
    void Promise.all(this.#abandoned.values()).then(() => waiting.end());
    await wait(this.#timer, limitMs, waiting.signal).catch(ignored);
    waiting.end();
  }

  #abandon(message: DeliveredMessage, work: Promise<unknown>): void {
    const forget = (): boolean => this.#abandoned.delete(message);
    this.#abandoned.set(message, work.then(forget, forget));
  }
}
