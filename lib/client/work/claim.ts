/**
 * Messages leased to a group member until it settles them or the lease expires. Nacked and unstarted messages are never
 * acknowledged. Settlements run in sequence because the server recognizes a retry only of a claim's latest settlement;
 * retrying an earlier one would report the claim as lost (SPEC S2, S3).
 */

import { askGroup, type GroupPlace, ignored } from '../resources/group-request.ts';
import type { Duration, Terms } from '../resources/group-settings.ts';
import { ClientError, invalid } from '../shared/client-error.ts';
import { millisecondsOf } from '../shared/duration.ts';
import { normalize, rejectNull, warnOnConsole, warnOnce } from '../shared/options.ts';
import { StopExpired } from '../shared/stop-deadline.ts';
import { wholeTime } from '../shared/whole-times.ts';
import { type Rejection, shortText, writeRejection, writeRequeue } from './nack.ts';
import type { Failure } from './nack-batcher.ts';
import { type Order, orderKeyOf } from './order.ts';
import type { DeliveredMessage, Received } from './received.ts';
import { RETRY_AFTER_ADVICE, withRetryAfter } from './retry-after.ts';

type Messages = readonly DeliveredMessage[];

/** Each method resolves to false, with no effect, if the claim has been lost. After a stop, also if the service stays silent. */
export interface Claim<Payload = unknown> {
  /** In offset order, or by priority in a queue. For a super stream, all come from one partition. */
  readonly messages: readonly DeliveredMessage<Payload>[];
  /** Aborts when another member may have taken over the claim. */
  readonly signal: AbortSignal;
  /** Acknowledges the given messages, by default all that are still open. */
  ack(messages?: Messages): Promise<boolean>;
  /** Rejects messages. With key ordering, later messages with the same keys are returned too, and with stream ordering all later ones. */
  nack(messages: Messages, rejection?: Rejection): Promise<boolean>;
  /** Returns messages that were not started, by default all that are still open. They keep their delivery count. */
  release(messages?: Messages): Promise<boolean>;
  /** Renews the lease, by default for the group's lease duration. */
  extend(lease?: Duration): Promise<boolean>;
}

export interface Settlement {
  readonly claim: string;
  readonly offsets?: readonly number[];
}

/** `kept` and `unstarted` messages are excluded from acknowledgement. */
type State = 'kept' | 'unstarted' | 'settled';

export class HeldClaim implements Claim {
  readonly messages: Messages;
  readonly isOrdered: boolean;
  readonly isStreamOrdered: boolean;
  readonly isSingleActive: boolean;
  readonly leaseMs: number;
  readonly #context: GroupPlace;
  readonly #token: string;
  /** By offset. Messages without an entry are open. */
  readonly #states = new Map<number, State>();
  readonly #lost = new AbortController();
  #isLost = false;
  /** When the lease last began, on the monotonic clock. */
  #leasedMs: number;
  #wasRevoked = false;
  #settling: Promise<unknown> = Promise.resolve();

  constructor(
    place: GroupPlace,
    { token, messages }: Pick<Received, 'messages'> & { readonly token: string },
    {
      isOrdered,
      isStreamOrdered = false,
      isSingleActive = false,
      leaseMs,
    }: Order & Pick<Terms, 'leaseMs'>,
  ) {
    this.#context = place;
    this.#token = token;
    this.messages = messages;
    this.isOrdered = isOrdered;
    this.isStreamOrdered = isStreamOrdered;
    this.isSingleActive = isSingleActive;
    this.leaseMs = leaseMs;
    this.#leasedMs = this.#nowMs();
  }

  /** Whether it was lost while its lease still ran. */
  get wasRevoked(): boolean {
    return this.#wasRevoked;
  }

  /** Whether a whole lease has passed without an extension, as in an outage, which does not abort the signal. */
  get isOverdue(): boolean {
    return this.#nowMs() - this.#leasedMs >= this.leaseMs;
  }

  #nowMs(): number {
    return this.#context.retrying.timer.now?.() ?? Number.NaN;
  }

  #abort(): void {
    // A quarter of the lease allows for latency.
    this.#wasRevoked ||= this.#nowMs() - this.#leasedMs < this.leaseMs * 0.75;
    this.#lost.abort();
  }

  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** These are redelivered after the claim ends. */
  get unsettled(): Messages {
    return this.messages.filter(({ offset }) => this.#states.get(offset) !== 'settled');
  }

  get unstarted(): Messages {
    return this.messages.filter(({ offset }) => this.#states.get(offset) === 'unstarted');
  }

  ack(messages = this.messages): Promise<boolean> {
    return this.#enqueue(() =>
      this.#settle('ack', requireMessages(messages).filter(this.isOpen), {}),
    );
  }

  nack(messages: Messages, rejection: Rejection = {}): Promise<boolean> {
    return this.#nack(requireMessages(messages), [withRetryAfter(rejectNull(rejection))]);
  }

  /** Nacks for a handler. If the server refuses its options, a plainer nack follows, so that the worker continues. */
  fail(messages: Messages, rejection: Rejection): Promise<boolean> {
    return this.#nack(messages, this.#formsOf(rejection));
  }

  /** Like {@link fail}, in one request. The rejections differ at most in their reasons. */
  failEach(failures: readonly Failure[]): Promise<boolean> {
    const open = failures.filter(({ message }) => this.isOpen(message));
    const messages = open.map(({ message }) => message);
    const reasons = open.map(({ rejection }) => shortText(rejection.reason ?? ''));
    const { rejection: shared = {} } = open[0] ?? {};
    if (new Set(reasons).size <= 1) return this.fail(messages, shared);
    const each = { reason: undefined, offsets: messages.map(({ offset }) => offset), reasons };
    return this.#return(messages, () => {
      const bodies = this.#bodiesOf(this.#formsOf(shared)).map((body) => ({ ...body, ...each }));
      return this.#settleByAny(messages, bodies);
    });
  }

  /** A handler's rejection, and the plainer ones to try after it. */
  #formsOf(rejection: Rejection): readonly Rejection[] {
    const { pauseKey, ...unpaused } = rejection;
    const { delay, terminal, reason, errorType } = rejection;
    const plain = { reason, errorType, terminal: terminal === true };
    // JSON would turn it into null, which the server takes for no delay.
    if (typeof delay === 'number' && !Number.isFinite(delay)) {
      const { warn = warnOnConsole } = this.#context;
      warnOnce(
        warn,
        `delay is ${delay}, so a Nack counts as a failure; pass a finite number or a duration; ${RETRY_AFTER_ADVICE}`,
      );
      return [plain];
    }
    const isPlain = delay === undefined && typeof (terminal ?? false) === 'boolean';
    // A pause that the server refuses must not cost the delay.
    const forms = pauseKey ? [rejection, unpaused] : [unpaused];
    return isPlain ? forms : [...forms, plain];
  }

  #bodiesOf(rejections: readonly Rejection[]): readonly object[] {
    const write = this.#context.isQueue ? writeRequeue : writeRejection;
    return rejections.map((rejection) => write(normalize.nack(rejection)));
  }

  #nack(messages: Messages, rejections: readonly Rejection[]): Promise<boolean> {
    const open = messages.filter(this.isOpen);
    return this.#return(open, () => this.#settleByAny(open, this.#bodiesOf(rejections)));
  }

  release(messages = this.messages): Promise<boolean> {
    const isReleasable = (message: DeliveredMessage) =>
      this.isOpen(message) || this.#states.get(message.offset) === 'unstarted';
    const releasable = requireMessages(messages).filter(isReleasable);
    return this.#return(releasable, () => this.#settle('release', releasable, {}));
  }

  async extend(lease?: Duration, signal?: AbortSignal): Promise<boolean> {
    if (this.unsettled.length === 0) return true;
    const sentMs = this.#nowMs();
    const isExtended = await this.#send('extend', { lease: wholeTime(lease) }, signal);
    if (isExtended) this.#leasedMs = sentMs;
    else this.#abort();
    return isExtended;
  }

  /** Excludes the messages and their successors by key from acknowledgement. Returns the successors. */
  keep(messages: Messages, state: 'kept' | 'unstarted' = 'kept'): Messages {
    const successors = this.#successorsOf(messages);
    for (const { offset } of [...messages, ...successors].filter(this.isOpen))
      this.#states.set(offset, state);
    return successors;
  }

  /** Waits for pending settlements, then builds an ack for all open messages. */
  async rest(): Promise<Settlement | undefined> {
    await this.#settling;
    const open = this.messages.filter(this.isOpen);
    return this.#isLost || open.length === 0 ? undefined : this.#settlementOf(open);
  }

  /** Records that the ack from {@link rest} succeeded. */
  restIsSettled(): void {
    this.#markSettled(this.messages.filter(this.isOpen));
  }

  lose(): void {
    this.#isLost = true;
    this.#abort();
  }

  readonly isOpen = ({ offset }: DeliveredMessage): boolean => !this.#states.has(offset);

  #markSettled(settled: Messages): void {
    for (const { offset } of settled) this.#states.set(offset, 'settled');
  }

  /** Open messages that follow one of these with the same key. */
  #successorsOf(messages: Messages): Messages {
    if (!this.isOrdered) return [];
    const firstOfKey = new Map<string, number>();
    for (const message of messages) {
      const { offset } = message;
      const key = orderKeyOf(this, message);
      if (key !== undefined) firstOfKey.set(key, Math.min(offset, firstOfKey.get(key) ?? offset));
    }
    const isSuccessor = (message: DeliveredMessage): boolean => {
      const key = orderKeyOf(this, message);
      return key !== undefined && message.offset > (firstOfKey.get(key) ?? message.offset);
    };
    return this.messages.filter(this.isOpen).filter(isSuccessor);
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#settling.then(work);
    this.#settling = result.catch(ignored);
    return result;
  }

  #return(messages: Messages, settle: () => Promise<boolean>): Promise<boolean> {
    // Mark them now so that they are never acknowledged, even if the request fails.
    const successors = this.keep(messages);
    return this.#enqueue(async () => {
      const isSettled = await settle();
      if (isSettled) this.#markSettled(successors);
      return isSettled;
    });
  }

  /** Tries the next body after the server refuses one. */
  async #settleByAny(
    messages: Messages,
    [body = {}, ...others]: readonly object[],
  ): Promise<boolean> {
    try {
      return await this.#settle('nack', messages, body);
    } catch (error) {
      if (!isRefusal(error) || others.length === 0) throw error;
      const { warn = warnOnConsole, path } = this.#context;
      const advice = isUnreadableDelay(error, body) ? `; ${RETRY_AFTER_ADVICE}` : '';
      warnOnce(
        warn,
        `sending a plainer nack to ${path()}, which refused one: ${error.message}${advice}`,
      );
      return await this.#settleByAny(messages, others);
    }
  }

  async #settle(
    what: 'ack' | 'nack' | 'release',
    messages: Messages,
    more: object,
  ): Promise<boolean> {
    if (this.#isLost) return false;
    if (messages.length === 0) return true;
    const body = { ...this.#settlementOf(messages), ...more };
    const isSettled = await this.#send(what, body).catch((error: unknown) => {
      // A stopping member gives the claim up, and its lease expires.
      if (error instanceof StopExpired) return false;
      throw error;
    });
    if (isSettled) this.#markSettled(messages);
    else this.lose();
    return isSettled;
  }

  #settlementOf(messages: Messages): Settlement {
    const claim = this.#token;
    const isAll = messages.length === this.messages.length;
    return isAll ? { claim } : { claim, offsets: messages.map(({ offset }) => offset) };
  }

  async #send(what: string, body: object, signal?: AbortSignal): Promise<boolean> {
    const request = { method: 'POST', steps: [what], signal, leaseMs: this.leaseMs } as const;
    const { warn = warnOnConsole } = this.#context;
    // The next message would get the same warning.
    const place = { ...this.#context, warn: (message: string) => warnOnce(warn, message) };
    try {
      await askGroup(place, { ...request, body: { claim: this.#token, ...body } }, ignored);
      return true;
    } catch (error) {
      if (isLost(error)) return false;
      throw error;
    }
  }
}

function requireMessages(messages: Messages): Messages {
  if (Array.isArray(messages) && messages.every(Boolean)) return messages;
  throw invalid('messages', "messages must be an array of the claim's messages, as in [message]");
}

export function isLost(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'claim_lost';
}

/** A readable delay can be refused too, as beside `terminal`. */
function isUnreadableDelay(refusal: ClientError, { delay }: { delay?: Duration }): boolean {
  return refusal.details['field'] === 'delay' && !Number.isFinite(millisecondsOf(delay ?? ''));
}

function isRefusal(error: unknown): error is ClientError {
  return (
    error instanceof ClientError && (error.status === 400 || error.code === 'setting_not_supported')
  );
}
