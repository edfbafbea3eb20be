/**
 * Runs a handler over a claim's messages with bounded concurrency, nacking failures immediately. An ordered
 * message waits for its predecessor, and does not start unless that one succeeded (SPEC LR17).
 */

import { type GroupPlace, ignored } from '../resources/group-request.ts';
import { invalid } from '../shared/client-error.ts';
import { handlerContext } from '../shared/handler-context.ts';
import { warnOnConsole } from '../shared/options.ts';
import type { HeldClaim } from './claim.ts';
import { Nack, rejectionOf } from './nack.ts';
import { NackBatcher } from './nack-batcher.ts';
import { isSequential, type Order, orderKeyOf } from './order.ts';
import type { DeliveredMessage } from './received.ts';
import { Slots } from './slots.ts';

/**
 * Resolving acknowledges the message and throwing nacks it. The signal aborts at a timeout or when the claim may be
 * lost, after which another member may process the same message.
 */
export type Handler<Payload = unknown> = (
  message: DeliveredMessage<Payload>,
  context: {
    readonly signal: AbortSignal;
    /** The group's name. Undefined for a queue, and in a push call that does not state it. */
    readonly group?: string | undefined;
  },
) => unknown;

export interface HandlerOptions {
  /** Messages that are handled at the same time, 1 by default. Under stream order, at most one of each partition. */
  readonly concurrency?: number;
  /** Called when the handler throws. By default, errors other than `Nack` become warnings. */
  readonly onFailure?: (error: unknown, message: DeliveredMessage) => void;
  /** Stops starting new messages. */
  readonly signal?: AbortSignal;
}

interface WorkOptions extends HandlerOptions {
  /** For the handler's context. */
  readonly group?: string | undefined;
  /** Shared with other claims. The caller releases the last message's slot, once the claim is settled. */
  readonly slots?: Slots;
  readonly onSuccess?: (message: DeliveredMessage) => void;
  /** Called after each handler, whatever its outcome. */
  readonly onFinished?: () => void;
  /** Asked before each message, until it returns false. */
  readonly mayStart?: () => boolean;
  /** Called with each message just before its handler. */
  readonly onStart?: (message: DeliveredMessage) => void;
  /** Sequential messages wait for this. */
  readonly after?: Promise<void> | undefined;
}

/** A held claim, or the messages of a push call. */
interface Batch extends Order, Pick<HeldClaim, 'messages' | 'signal'> {
  failEach(...failures: Parameters<HeldClaim['failEach']>): Promise<unknown>;
  keep(...kept: Parameters<HeldClaim['keep']>): unknown;
}

/** A group has a setting of the same name, which would have no effect here. */
export function rejectFailureSetting(onFailure: unknown): void {
  if (onFailure !== 'hold' && onFailure !== 'continue') return;
  throw invalid(
    'onFailure',
    `a handler's onFailure must be a function; '${onFailure}' is a setting of the group, as in group.update({ onFailure: '${onFailure}' })`,
  );
}

/** Names a message in a warning. */
export function offsetText({ offset, partition }: DeliveredMessage): string {
  return partition === undefined
    ? `offset ${offset}`
    : `offset ${offset} of partition ${partition}`;
}

/** The default of `onFailure`. */
export function failureWarner({
  warn = warnOnConsole,
  path,
}: Pick<GroupPlace, 'warn' | 'path'>): (error: unknown, message: DeliveredMessage) => void {
  return (error, { offset, attempt }) => {
    if (error instanceof Nack) return;
    warn(`the handler of ${path()} failed at offset ${offset}, attempt ${attempt}`, error);
  };
}

export async function workOff(claim: Batch, handler: Handler, options: WorkOptions): Promise<void> {
  await new ClaimWork(claim, handler, options).run();
}

class ClaimWork {
  readonly #claim: Batch;
  readonly #handler: Handler;
  readonly #options: WorkOptions;
  readonly #failures: NackBatcher;
  readonly #lastOfKey = new Map<string, Promise<void>>();
  readonly #failedKeys = new Set<string>();
  readonly #failed: DeliveredMessage[] = [];
  readonly #unstarted: DeliveredMessage[] = [];
  #isStopped = false;

  constructor(claim: Batch, handler: Handler, options: WorkOptions) {
    this.#claim = claim;
    this.#handler = handler;
    this.#options = options;
    this.#failures = new NackBatcher((failures) => claim.failEach(failures));
  }

  async run(): Promise<void> {
    const { concurrency, slots = new Slots(concurrency) } = this.#options;
    const running = isSequential(this.#claim, concurrency)
      ? [this.#runInSequence(slots)]
      : this.#runConcurrently(slots);
    await Promise.allSettled(running);
    try {
      await this.#failures.flushed();
    } finally {
      // From here on, exactly the messages that succeeded are open, even if a nack was not sent.
      this.#claim.keep(this.#failed);
      this.#claim.keep(this.#unstarted, 'unstarted');
    }
    await Promise.all(running);
  }

  /** Takes one slot for all messages, which leaves the others to other partitions. */
  async #runInSequence(slots: Slots): Promise<void> {
    await slots.acquire();
    await this.#options.after;
    const waiting = this.#claim.messages.values();
    try {
      for (const message of waiting) {
        await this.#handle(message);
        if (this.#failed.length > 0) break;
      }
    } finally {
      this.#unstarted.push(...waiting);
    }
  }

  #runConcurrently(slots: Slots): Promise<void>[] {
    let unfinished = this.#claim.messages.length;
    return this.#claim.messages.map(async (message) => {
      await slots.acquire();
      try {
        await this.#inOrder(message);
      } finally {
        if (--unfinished > 0) slots.release();
      }
    });
  }

  #inOrder(message: DeliveredMessage): Promise<void> {
    const key = orderKeyOf(this.#claim, message);
    if (key === undefined) return this.#handle(message);
    const before = this.#lastOfKey.get(key) ?? Promise.resolve();
    const work = before.then(async () => {
      if (!this.#failedKeys.has(key)) await this.#handle(message);
    });
    this.#lastOfKey.set(key, work);
    return work;
  }

  async #handle(message: DeliveredMessage): Promise<void> {
    const { signal } = this.#claim;
    this.#isStopped ||= this.#options.mayStart?.() === false;
    if (this.#isStopped || signal.aborted || this.#options.signal?.aborted) {
      this.#unstarted.push(message);
      return;
    }
    this.#options.onStart?.(message);
    try {
      await this.#handler(message, handlerContext(signal, this.#options.group));
      this.#options.onSuccess?.(message);
    } catch (error) {
      if (message.key !== undefined) this.#failedKeys.add(message.key);
      this.#failed.push(message);
      this.#failures.add(message, rejectionOf(error));
      this.#report(error, message);
    }
    this.#options.onFinished?.();
  }

  /** Throwing from `onFailure` stops the worker. */
  #report(error: unknown, message: DeliveredMessage): void {
    try {
      this.#options.onFailure?.(error, message);
    } catch (fatal) {
      this.#isStopped = true;
      throw fatal;
    }
  }
}

/** Acknowledges finished messages while the rest of their claim runs, one request at a time. */
export class AckBatcher {
  readonly #claim: HeldClaim;
  readonly #schedule: (run: () => void) => () => void;
  readonly #finished: DeliveredMessage[] = [];
  #cancel: (() => void) | undefined;
  #isStopped = false;

  constructor(claim: HeldClaim, schedule: (run: () => void) => () => void) {
    this.#claim = claim;
    this.#schedule = schedule;
  }

  add(message: DeliveredMessage): void {
    this.#finished.push(message);
    this.#flushSoon();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #flushSoon(): void {
    if (this.#isStopped || this.#finished.length === 0) return;
    this.#cancel ??= this.#schedule(() => void this.#flush());
  }

  async #flush(): Promise<void> {
    // After a failure the messages stay open, and the claim's final acknowledgement covers them.
    await this.#claim.ack(this.#finished.splice(0)).catch(ignored);
    this.#cancel = undefined;
    this.#flushSoon();
  }
}
