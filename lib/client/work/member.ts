/**
 * The receive loop of a group member. Each request settles the previous claim and is retried under the same request id
 * (SPEC S2). On exit the member acknowledges finished messages, releases the rest and leaves (SPEC S16, S18).
 */

import { type LinkedAbort, linkAbort } from '../../wire/linked-abort.ts';
import { WAIT_SECONDS_MAX } from '../../wire/request-limits.ts';
import type { Gap } from '../read/page.ts';
import { Poller } from '../read/polling.ts';
import { askGroup, type GroupPlace, ignored } from '../resources/group-request.ts';
import type { Duration, Terms } from '../resources/group-settings.ts';
import { warnOnConsole } from '../shared/options.ts';
import { STOP_DEADLINE_MS, StopDeadline } from '../shared/stop-deadline.ts';
import { wait } from '../shared/timer.ts';
import { brief, lasting, type RetryEvent } from '../transport/retry.ts';
import { BlockedQueue, isRepeatedFailure } from './blocked-queue.ts';
import { HeldClaim, isLost } from './claim.ts';
import { ClaimSize } from './claim-size.ts';
import { type HandlerTimeouts, type TimeoutOption, timeoutsOf } from './handler-timeout.ts';
import { keepLease } from './keep-lease.ts';
import { MemberTerms } from './member-terms.ts';
import { holdsSuccessors, isSequential } from './order.ts';
import { drawName, type ReceiveRequest, receive, warnOfGap } from './receive.ts';
import type { DeliveredMessage, Received } from './received.ts';
import { Slots } from './slots.ts';
import { SlowHandlers } from './slow-handlers.ts';
import { Surplus } from './surplus.ts';
import { waitForHandlers } from './wait-for-handlers.ts';
import { warnOfNextTurn, warnOfWaitingKeys } from './waiting-turns.ts';
import {
  AckBatcher,
  failureWarner,
  type Handler,
  type HandlerOptions,
  offsetText,
  workOff,
} from './work.ts';
import type { WorkStop } from './work-stop.ts';

export interface MemberOptions {
  /** Must be unique per loop, because leaving releases every claim under the name. Random by default. */
  readonly member?: string;
  /** Messages per claim. By default, `work` adapts it to the handler's speed, and other calls use 100. */
  readonly max?: number;
  /** The time to settle a claim or extend it. By default the `lease` of the group or queue. */
  readonly lease?: Duration;
  /** Called with messages whose lease expired, or that a stop left unsettled. By default, they cause a warning. */
  readonly onLost?: (messages: readonly DeliveredMessage[]) => void;
  /** Called when messages were dropped or lost before they were processed. By default, they cause a warning. */
  readonly onGap?: (gap: Gap) => void;
  readonly signal?: AbortSignal;
}

export interface ClaimOptions extends MemberOptions {
  /** Promises to handle a claim's messages in sequence, and to stop at a failure. Without it, a claim under stream order has one message. */
  readonly keepsOrder?: boolean;
}

/** In a batch, acknowledgements wait this long to share a request. */
const BATCH_ACK_DELAY_MS = 100;

/** A stopping member leaves and then waits this long for its last receive to end, once for each entry. */
const LAST_RECEIVE_WAITS_MS = [100, 400, 2_500];

/** A handler that obeys its signal ends within this time of its timeout. */
const CLEANUP_MS = 1_000;

/** While a handler outlives its timeout, the warning repeats this often. Its timer also keeps the process alive. */
const ABANDONED_WARNING_MS = 600_000;

interface ClaimWorkOptions extends HandlerOptions {
  readonly slots: Slots;
  readonly after: Promise<void> | undefined;
  readonly slow: SlowHandlers;
}

export class Member {
  readonly #context: GroupPlace;
  /** Retries indefinitely until the signal aborts. */
  readonly #persistent: GroupPlace;
  readonly #options: ClaimOptions & { readonly signal: AbortSignal };
  readonly #name: string;
  readonly #id: string;
  readonly #terms: MemberTerms;
  readonly #poller: Poller;
  readonly #deadline: StopDeadline;
  readonly #claimSize: ClaimSize;
  readonly #blockedQueue: BlockedQueue;
  /** The claims that `work` is handling. */
  readonly #running = new Set<Promise<void>>();
  /** By partition, the handlers of the latest claim under stream order. They can outlive their lease. */
  readonly #lastOfPartition = new Map<number | undefined, Promise<void>>();
  /** A request id lasts until it has got a claim, so a claim of an abandoned long poll still arrives. */
  #claimCount = 0;
  #hasAsked = false;
  /** Claims that may still contain a started message. */
  #startedClaims = 0;
  /** Ends the receive that was in flight when the member stopped. */
  #interruption: Promise<void> | undefined;
  /** Whether any request was retried since the latest receive began. */
  #hasRetried = false;
  /** Whether a claim under stream order has ended since the latest receive began. */
  #hasFreedPartition = false;
  /** The processed claim awaiting settlement. */
  #processed: HeldClaim | undefined;
  /** Ending it cuts the sleep between short polls. */
  #sleep: LinkedAbort | undefined;
  /** Set if the latest receive left messages that wait for the rate of their key. */
  #turnAfterMs: number | undefined;
  /** Set by `work`. */
  #stop: WorkStop | undefined;
  /** Set by `work` with a `timeout`. */
  #timeouts: HandlerTimeouts | undefined;

  constructor(place: GroupPlace, options: ClaimOptions & { readonly signal: AbortSignal }) {
    this.#deadline = new StopDeadline(place.retrying.timer, options.signal);
    this.#context = { ...place, deadline: this.#deadline };
    const retrying = lasting(place.retrying, options.signal);
    const onRetry = (event: RetryEvent) => {
      this.#hasRetried = true;
      retrying.onRetry?.(event);
    };
    this.#persistent = { ...this.#context, retrying: { ...retrying, onRetry } };
    this.#options = options;
    this.#terms = new MemberTerms(this.#context, options);
    this.#poller = new Poller(place.polling);
    this.#blockedQueue = new BlockedQueue(place);
    this.#claimSize = new ClaimSize(place.retrying.timer);
    // Unique request ids keep another process with the same member name from receiving these claims.
    this.#id = drawName(place.retrying);
    this.#name = options.member ?? this.#id;
  }

  /** Requesting the next claim marks the previous one as processed. Ends without an error on abort. */
  async *claims(): AsyncGenerator<HeldClaim, void, void> {
    const { signal } = this.#options;
    this.#deadline.resume();
    try {
      await this.#terms.load();
      while (!signal.aborted) {
        const claim = await this.#next();
        if (claim === undefined) continue;
        const slow = new SlowHandlers(this.#context, claim.leaseMs);
        const stop = this.#keepLease(claim, () => slow.checkLoop(claim.unsettled));
        this.#deadline.suspend();
        try {
          yield claim;
        } finally {
          stop();
          this.#deadline.resume();
        }
        this.#processed = claim;
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      await this.#end();
    }
  }

  /** Claims messages whenever a handler slot is free. This member's signal must be that of `stop`. */
  async work(
    handler: Handler,
    options: HandlerOptions & TimeoutOption,
    stop: WorkStop,
  ): Promise<void> {
    this.#stop = stop;
    this.#timeouts = timeoutsOf(this.#context.retrying.timer, options);
    this.#deadline.resume();
    const { signal, max } = this.#options;
    const slots = new Slots(options.concurrency);
    const running = this.#running;
    const errors: unknown[] = [];
    const fail = (error: unknown) => {
      errors.push(error);
      stop.now();
    };
    let isReceiving = false;

    const run = async (claim: HeldClaim) => {
      const slow = new SlowHandlers(this.#context, claim.leaseMs);
      const stopLease = this.#keepLease(claim, () => slow.checkHandlers());
      stop.claimStarted();
      const partition = claim.messages[0]?.partition;
      const after = this.#lastOfPartition.get(partition);
      const handled = this.#handle(claim, handler, { ...options, slots, after, slow }).catch(fail);
      if (claim.isStreamOrdered) this.#lastOfPartition.set(partition, handled);
      await handled;
      slots.release();
      // If a receive is about to start, it carries the acknowledgement and saves a request.
      if (!isReceiving && !signal.aborted && slots.free > 0 && this.#processed === undefined)
        this.#processed = claim;
      else await this.#acknowledge(claim).catch(fail);
      stopLease();
      stop.claimEnded();
      if (stop.watchesIdle) this.#sleep?.end();
    };

    try {
      await this.#terms.load();
      while (!signal.aborted) {
        isReceiving = true;
        if (this.#timeouts?.abandoned) await this.#standAside(this.#timeouts);
        const claim = await this.#next(
          max ?? this.#claimSize.next(slots.free, this.#terms.current),
        );
        isReceiving = false;
        if (claim === undefined) continue;
        const task = run(claim).finally(() => running.delete(task));
        running.add(task);
        if (this.#holdsEveryPartition(claim)) await Promise.race(running);
        await slots.whenFree();
        if (this.#processed === undefined)
          await waitForHandlers(this.#context.retrying.timer, running, signal);
      }
    } catch (error) {
      if (!signal.aborted) fail(error);
    }
    // Settle it now, since its lease is no longer extended and other handlers may take long.
    await this.#acknowledgeProcessed().catch(fail);
    await Promise.all(running);
    await this.#end();
    if (errors.length > 0) throw errors[0];
  }

  /** Under stream order a partition has one claim at a time, so a receive would then find nothing. */
  #holdsEveryPartition({ isStreamOrdered }: HeldClaim): boolean {
    const { partitions = 1 } = this.#terms.current;
    return isStreamOrdered && this.#running.size >= partitions;
  }

  /** A receive cannot exclude a key or partition, so the member takes nothing, and leaves its share to the others. */
  async #standAside(timeouts: HandlerTimeouts): Promise<void> {
    const { signal } = this.#options;
    const { warn = warnOnConsole, path } = this.#context;
    await this.#acknowledgeProcessed();
    await timeouts.whenEnded(signal, CLEANUP_MS);
    while (timeouts.abandoned && !signal.aborted) {
      warn(
        `the handler of ${path()} still runs at ${offsetText(timeouts.abandoned)} after its timeout, so this worker takes no message until it ends; pass the handler's signal to slow calls, or restart the worker`,
      );
      await Promise.all(this.#running);
      await this.#leave();
      await timeouts.whenEnded(signal, ABANDONED_WARNING_MS);
    }
  }

  async #handle(
    claim: HeldClaim,
    handler: Handler,
    { slow, ...options }: ClaimWorkOptions,
  ): Promise<void> {
    const { retrying, group } = this.#context;
    const { signal, max } = this.#options;
    const hasOrder = claim.isOrdered || isSequential(claim, options.concurrency);
    const isBatch =
      max !== undefined || claim.isStreamOrdered || claim.messages.length > options.slots.free;
    const isGrown = max === undefined && claim.messages.length > options.slots.free;
    const surplus = isGrown ? new Surplus(claim, retrying.timer) : undefined;
    const delayMs = isBatch ? BATCH_ACK_DELAY_MS : 0;
    const acks = new AckBatcher(claim, (flush) => retrying.timer.after(delayMs, flush));
    const watched =
      this.#timeouts?.limit(handler, {
        signal: claim.signal,
        isOrdered: (message) => holdsSuccessors(claim, message, options.concurrency),
      }) ?? slow.watch(handler);
    const counted: Handler = (message, context) =>
      this.#deadline.afterHandler(() => watched(message, context));
    try {
      await workOff(claim, counted, {
        ...options,
        signal,
        group,
        onFailure: (error, message) => {
          this.#warnOfLoop(error, message, isSequential(claim, options.concurrency));
          (options.onFailure ?? failureWarner(this.#context))(error, message);
        },
        onSuccess: (message) => acks.add(message),
        onFinished: this.#claimSize.measure(),
        onStart: (message) => surplus?.started(message),
        // Another member may already be past these messages, or a predecessor may still run.
        mayStart: () =>
          !surplus?.isDue() && !(hasOrder && (claim.isOverdue || this.#timeouts?.abandoned)),
      });
    } finally {
      acks.stop();
      await surplus?.end();
    }
    if (hasOrder && !signal.aborted && !claim.signal.aborted) await this.#returnUnstarted(claim);
  }

  /** The next receive would pass them, or wait for their lease. */
  async #returnUnstarted(claim: HeldClaim): Promise<void> {
    const { unstarted } = claim;
    if (unstarted.length > 0) await claim.release(unstarted);
  }

  #warnOfLoop(error: unknown, message: DeliveredMessage, stopsAtFailure: boolean): void {
    const isBlocking = stopsAtFailure && this.#terms.current.requeuesInPlace;
    if (isBlocking && isRepeatedFailure(error, message))
      this.#blockedQueue.reportToWorker(error, message);
  }

  #keepLease(claim: HeldClaim, onBeat: () => void): () => void {
    const { leaseMs } = claim;
    // A retry may return a claim whose lease has nearly expired.
    if (this.#hasRetried) claim.extend(leaseMs).catch(ignored);
    return keepLease(claim, this.#context.retrying.timer, onBeat);
  }

  async #next(max = this.#options.max): Promise<HeldClaim | undefined> {
    const settle = await this.#processed?.rest();
    const { signal, onGap = (gap) => warnOfGap(this.#context, gap) } = this.#options;
    let received: Received;
    const terms = this.#terms.current;
    this.#hasAsked = true;
    this.#hasRetried = false;
    this.#hasFreedPartition = false;
    this.#stop?.receiveStarted();
    try {
      received = await this.#receive({
        member: this.#name,
        requestId: `${this.#id}-${this.#claimCount}`,
        isRepeated: true,
        max,
        waitSeconds: this.#poller.waitSeconds(waitSeconds(terms)),
        lease: terms.leaseMs,
        settle,
        keepsOrder: terms.isStreamOrdered && this.#options.keepsOrder,
      });
    } catch (error) {
      if (settle === undefined || !isLost(error)) throw error;
      this.#conclude('lost');
      return undefined;
    }
    this.#conclude('settled');
    const { token, messages, gap, isIdle, turnAfterMs = Number.POSITIVE_INFINITY } = received;
    this.#poller.expectTurn(turnAfterMs);
    if (gap !== undefined) onGap(gap);
    if (token !== undefined) {
      this.#claimCount++;
      this.#poller.reset();
    }
    this.#turnAfterMs = received.turnAfterMs;
    if (isIdle) {
      const step = this.#stop?.foundNothing(() => this.#sleep?.end(), turnAfterMs);
      if (step === 'await_turn') this.#poller.slowDown();
      if (step !== 'continue') await this.#pause(terms, settle !== undefined);
    }
    if (token === undefined || messages.length === 0) return undefined;
    const claimed = { ...this.#terms.ofClaim(received), leaseMs: terms.leaseMs };
    const claim = new HeldClaim(this.#persistent, { token, messages }, claimed);
    if (signal.aborted) {
      await claim.release().catch(ignored);
      return undefined;
    }
    this.#startedClaims++;
    return claim;
  }

  /** A stop does not abort the request, because the server could still claim messages for it after the member left. */
  async #receive(request: Omit<ReceiveRequest, 'signal'>): Promise<Received> {
    const { signal } = this.#options;
    signal.throwIfAborted();
    const connection = linkAbort();
    const interrupt = () => {
      this.#interruption = this.#interrupt(connection.signal).finally(connection.end);
      // The error surfaces when the member ends.
      this.#interruption.catch(ignored);
    };
    signal.addEventListener('abort', interrupt, { once: true });
    try {
      return await receive(this.#persistent, { ...request, signal: connection.signal });
    } finally {
      signal.removeEventListener('abort', interrupt);
      connection.end();
    }
  }

  /** Leaving ends a waiting receive. It is repeated because it can reach the server before that receive does. */
  async #interrupt(ended: AbortSignal): Promise<void> {
    await this.#acknowledgeProcessed();
    await Promise.all(this.#running);
    for (const ms of LAST_RECEIVE_WAITS_MS) {
      if (ended.aborted || !(await this.#leave())) return;
      await wait(this.#context.retrying.timer, ms, ended).catch(ignored);
    }
  }

  #conclude(rest: 'settled' | 'lost'): void {
    const claim = this.#processed;
    this.#processed = undefined;
    if (claim === undefined) return;
    if (rest === 'settled') claim.restIsSettled();
    else claim.lose();
    this.#close(claim);
  }

  /** Call once per claim, after its last acknowledgement. */
  #close({ signal, unsettled, unstarted, wasRevoked }: HeldClaim): void {
    if (signal.aborted || unsettled.length === unstarted.length) this.#startedClaims--;
    if (!signal.aborted || unsettled.length === 0) return;
    const { warn = warnOnConsole, path } = this.#context;
    if (this.#options.onLost) this.#options.onLost(unsettled);
    else
      warn(
        `${unsettled.length} messages of ${path()} from offset ${unsettled[0]?.offset} on may be delivered again, because ${this.#causeOfLoss(wasRevoked)}`,
      );
  }

  #causeOfLoss(wasRevoked: boolean): string {
    if (this.#deadline.hasExpired) return 'the worker stopped before it could settle them';
    if (wasRevoked) {
      const change = this.#context.isQueue
        ? 'the deletion of the queue'
        : 'a seek, the deletion of the group';
      return `${change} or the removal of this member ended their claim early`;
    }
    return (
      'their claim ended before they were settled; ' +
      `if a handler blocks the event loop for longer than the lease of ${this.#terms.current.leaseMs} ms, raise the lease option`
    );
  }

  /**
   * Leaves a quarter of the lease for latency. After a poll the membership lasts at least half a lease, or 11/12 of it
   * on a super stream if the poll settled nothing (SPEC LR8).
   */
  async #pause({ leaseMs, partitions }: Terms, hasSettled: boolean): Promise<void> {
    if (this.#hasFreedPartition) return;
    const limitMs = partitions === undefined || hasSettled ? leaseMs / 4 : (leaseMs * 2) / 3;
    this.#sleep = linkAbort(this.#options.signal);
    await this.#poller.sleep(this.#sleep.signal, limitMs, partitions).catch(ignored);
    this.#sleep.end();
  }

  async #acknowledge(claim: HeldClaim): Promise<void> {
    await claim.ack();
    this.#close(claim);
    // If this fails, leaving releases them.
    if (this.#options.signal.aborted) await claim.release(claim.unstarted).catch(ignored);
    this.#hasFreedPartition ||= claim.isStreamOrdered;
    // Messages with the same keys may be deliverable now.
    if (claim.isOrdered || this.#terms.current.limitsKeys) this.#sleep?.end();
  }

  async #acknowledgeProcessed(): Promise<void> {
    const claim = this.#processed;
    this.#processed = undefined;
    if (claim !== undefined) await this.#acknowledge(claim);
  }

  async #end(): Promise<void> {
    try {
      if (!this.#hasAsked) return;
      await this.#interruption;
      await this.#acknowledgeProcessed();
      await this.#leave();
      const { warn = warnOnConsole, path } = this.#context;
      if (this.#deadline.hasExpired)
        warn(
          `stopped without a response from ${path()} in ${STOP_DEADLINE_MS} ms; unsettled messages are delivered again when their lease expires`,
        );
      else await this.#warnOfWaitingTurns();
    } finally {
      this.#deadline.suspend();
    }
  }

  /** The caller of a worker with `stopWhenIdle` takes its return to mean that no work is left. */
  async #warnOfWaitingTurns(): Promise<void> {
    if (!this.#stop?.watchesIdle) return;
    const { cause } = this.#stop;
    if (cause === 'idle' && this.#turnAfterMs !== undefined)
      warnOfNextTurn(this.#context, this.#turnAfterMs);
    if (cause === 'time' && this.#terms.current.hasKeyRate) await warnOfWaitingKeys(this.#context);
  }

  /** Returns false on failure. The leases then expire instead. */
  #leave(): Promise<boolean> {
    const place = { ...this.#context, retrying: brief(this.#context.retrying) };
    return leave(place, this.#name, this.#startedClaims === 0).then(
      () => true,
      () => false,
    );
  }
}

/** `isUnstarted`: the member has started none of the messages that it still holds. */
export function leave(place: GroupPlace, member: string, isUnstarted = false): Promise<void> {
  const query = { if_exists: true, unstarted: isUnstarted || undefined };
  return askGroup(place, { method: 'DELETE', steps: ['members', member], query }, ignored);
}

/** Polls again before the membership, which lasts one lease, expires. */
function waitSeconds({ leaseMs }: Terms): number {
  return Math.min(Math.max(Math.floor((leaseMs * 2) / 3_000), 1), WAIT_SECONDS_MAX);
}
