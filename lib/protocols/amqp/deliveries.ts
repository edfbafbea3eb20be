/** The consumers of one channel, their prefetch credit, and their unacknowledged deliveries (SPEC AM12, AM13). */
import { quote } from '../../core/quote.ts';
import { authorize } from '../../services/access/authorize.ts';
import { isMissing } from '../../services/shared/log-error.ts';
import type {
  Outcome,
  Receipt,
  Subscription,
  Write,
} from '../../services/subscriptions/consumer.ts';
import { argumentsOf } from './arguments.ts';
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import type { Method } from './codec/methods.ts';
import type { ChannelContext, Consumer, Delivery } from './context.ts';

/** Applies when the client sets no limit. */
const PREFETCH_MAX = 65_535;
/** Per connection. */
const CONSUMERS_MAX = 4_096;

/** A check visits every unacknowledged delivery, and a timer cannot span more than 24 days. */
const [TIMEOUT_CHECK_MS_MIN, TIMEOUT_CHECK_MS_MAX] = [100, 86_400_000];

interface ConsumerState {
  readonly queue: string;
  subscription?: Subscription;
  /** False until consume-ok is sent, and after a cancel. */
  isActive: boolean;
  unacked: number;
  /** Overrides the queue's. */
  readonly timeoutMs: number | undefined;
}

interface Unacked {
  readonly tag: number;
  readonly receipt: Receipt;
  /** Absent for basic.get. */
  readonly consumer: ConsumerState | undefined;
  /** When the consumer timeout ends, on the elapsed clock. */
  readonly dueMs: number;
}

export class Deliveries {
  /** Zero means no limit. */
  readonly prefetch = { consumer: 0, channel: 0 };
  readonly #context: ChannelContext;
  readonly #consumers = new Map<string, ConsumerState>();
  readonly #writes = new Map<Promise<void>, Write>();
  /** The consumers that wait for the channel's credit, in the order in which they get it. */
  readonly #line = new Set<ConsumerState>();
  #timeout: { readonly dueMs: number; cancel(): void } | undefined;
  /** In tag order. */
  #unacked = new Map<number, Unacked>();
  #uncommitted: Map<Unacked, Outcome> | undefined;
  /** Unacknowledged deliveries to all consumers. */
  #prefetched = 0;
  #lastTag = 0;
  #isFlowing = true;
  #isStopped = false;

  constructor(context: ChannelContext) {
    this.#context = context;
  }

  /** The consumer has no credit until {@link activate} is called. */
  async consume(
    method: Method<'basic.consume'>,
    subscribe: (consumer: Consumer) => Promise<Subscription>,
  ): Promise<void> {
    const { queue, consumerTag, noAck } = method;
    const { client, send } = this.#context;
    if (this.#consumers.has(consumerTag))
      throw new AmqpError('NOT_ALLOWED', `consumer tag ${quote(consumerTag)} is already in use`);
    if (client.consumers >= CONSUMERS_MAX)
      throw new AmqpError(
        'RESOURCE_ERROR',
        `a connection can have at most ${CONSUMERS_MAX} consumers`,
      );
    const state: ConsumerState = {
      queue,
      isActive: false,
      unacked: 0,
      timeoutMs: timeoutOf(method),
    };
    client.consumers++;
    this.#consumers.set(consumerTag, state);
    state.subscription = await subscribe({
      credit: () => (state.isActive ? this.#credit(state, noAck) : 0),
      expectedCredit: () => this.#credit(state, noAck),
      ...(!noAck && {
        turns: {
          isShared: () => this.#sharesCredit(state),
          isInLine: () => this.#line.has(state),
          mayLineUp: () =>
            this.#sharesCredit(state) && !this.#line.has(state) && this.#ownCredit(state) > 0,
          end: (hadMessages) => this.#endTurn(state, hadMessages),
        },
      }),
      deliver: (delivery) => {
        const { message, redelivered } = delivery;
        const deliveryTag = this.#register(delivery, state, noAck);
        const { exchange, routingKey } = message;
        send(
          { name: 'basic.deliver', consumerTag, deliveryTag, redelivered, exchange, routingKey },
          message,
        );
      },
      fail: (error) => this.#failConsumer(consumerTag, state, error),
    });
  }

  async cancel({
    consumerTag,
  }: {
    readonly consumerTag: string;
  }): Promise<{ consumerTag: string }> {
    const state = this.#consumers.get(consumerTag);
    if (state) {
      state.isActive = false;
      this.#consumers.delete(consumerTag);
      this.#endTurn(state, false);
      this.#context.client.consumers--;
      await state.subscription?.cancel();
    }
    return { consumerTag };
  }

  sendGetOk(delivery: Delivery, noAck: boolean, messageCount: number): void {
    const { message, redelivered } = delivery;
    const deliveryTag = this.#register(delivery, undefined, noAck);
    const { exchange, routingKey } = message;
    this.#context.send(
      { name: 'basic.get-ok', deliveryTag, redelivered, exchange, routingKey, messageCount },
      message,
    );
  }

  /** Also changes running consumers: Celery raises its prefetch for each scheduled task that it holds. */
  setPrefetch(method: Method<'basic.qos'>): void {
    if (method.prefetchSize !== 0)
      throw new AmqpError('NOT_IMPLEMENTED', 'prefetch_size must be 0');
    // As in RabbitMQ, a per-consumer limit removes the channel's.
    this.prefetch.channel = method.global ? method.prefetchCount : 0;
    if (!method.global) this.prefetch.consumer = method.prefetchCount;
  }

  setFlow({ active }: Method<'channel.flow'>): { active: boolean } {
    this.#isFlowing = active;
    return { active };
  }

  activate(): void {
    for (const state of this.#consumers.values()) state.isActive = true;
    this.wake();
  }

  wake(): void {
    for (const { subscription } of this.#consumers.values()) subscription?.wake();
  }

  /** Closes the channel if a renewed token no longer permits one of its consumers. */
  reauthorize(): void {
    try {
      for (const { queue } of this.#consumers.values())
        authorize(this.#context.identity.principal, 'read', queue);
    } catch (error) {
      this.#context.fail(error, 'basic.consume');
    }
  }

  settle(method: Method<'basic.ack' | 'basic.nack' | 'basic.reject'>): void {
    const outcome = method.name === 'basic.ack' ? 'ack' : method.requeue ? 'requeue' : 'reject';
    for (const entry of this.#select(method.deliveryTag, 'multiple' in method && method.multiple)) {
      this.#unacked.delete(entry.tag);
      if (this.#uncommitted) this.#uncommitted.set(entry, outcome);
      else this.#apply(entry, outcome);
    }
    if (this.prefetch.channel > 0) this.wake();
  }

  deferSettlements(): void {
    this.#uncommitted ??= new Map();
  }

  async commit(): Promise<void> {
    for (const [entry, outcome] of this.#uncommitted ?? []) this.#apply(entry, outcome);
    this.#uncommitted?.clear();
    await this.flush();
  }

  rollBack(): void {
    if (!this.#uncommitted?.size) return;
    const entries = [...this.#unacked.values(), ...this.#uncommitted.keys()].sort(
      (a, b) => a.tag - b.tag,
    );
    this.#unacked = new Map(entries.map((entry) => [entry.tag, entry]));
    this.#uncommitted.clear();
  }

  async requeueAll(outcome: 'requeue' | 'abandoned'): Promise<void> {
    for (const entry of this.#unacked.values()) this.#apply(entry, outcome);
    this.#unacked.clear();
    await this.flush();
  }

  /** Resolves when all settlements so far are durable or have failed the channel. */
  async flush(): Promise<void> {
    for (const write of this.#writes.values()) write.flush?.();
    await Promise.allSettled(this.#writes.keys());
  }

  /** Like {@link flush}, but leaves out the acks that wait for others. They change no later delivery. */
  async flushUrgent(): Promise<void> {
    await Promise.allSettled(
      [...this.#writes.values()].flatMap(({ done, flush }) => (flush ? [] : done)),
    );
  }

  /** Ends deliveries immediately. Acks that were already received still apply. */
  stop(): void {
    this.#isStopped = true;
    this.#timeout?.cancel();
  }

  async close(): Promise<void> {
    this.rollBack();
    await this.requeueAll('abandoned');
    await Promise.all(
      [...this.#consumers.keys()].map((consumerTag) => this.cancel({ consumerTag })),
    );
  }

  get #isOpen(): boolean {
    return !this.#isStopped && this.#isFlowing && this.#context.transport.canDeliver;
  }

  #credit(state: ConsumerState, noAck: boolean): number {
    if (!this.#isOpen) return 0;
    if (noAck) return PREFETCH_MAX;
    const { channel } = this.prefetch;
    const shared = channel > 0 ? channel - this.#prefetched - this.#ahead(state) : PREFETCH_MAX;
    return Math.max(Math.min(this.#ownCredit(state), shared), 0);
  }

  #ownCredit({ unacked }: ConsumerState): number {
    return (this.prefetch.consumer || PREFETCH_MAX) - unacked;
  }

  /** The number of consumers whose turn comes before this one's. */
  #ahead(state: ConsumerState): number {
    let count = 0;
    for (const other of this.#line) {
      if (other === state) break;
      if (this.#ownCredit(other) > 0) count++;
    }
    return count;
  }

  #sharesCredit({ isActive }: ConsumerState): boolean {
    return isActive && this.prefetch.channel > 0 && this.#isOpen;
  }

  #endTurn(state: ConsumerState, linesUp: boolean): void {
    const wasInLine = this.#line.delete(state);
    if (linesUp && this.#sharesCredit(state)) this.#line.add(state);
    if (wasInLine && this.#consumers.size > 1) this.wake();
  }

  #register(delivery: Delivery, consumer: ConsumerState | undefined, noAck: boolean): number {
    const { receipt } = delivery;
    const tag = ++this.#lastTag;
    receipt.onLost = this.#context.fail;
    if (noAck) this.#track(receipt.settle('ack'));
    else {
      const timeoutMs = consumer?.timeoutMs ?? delivery.timeoutMs;
      const { clock } = this.#context.components;
      const dueMs = timeoutMs ? clock.elapsedMs() + timeoutMs : Number.POSITIVE_INFINITY;
      this.#unacked.set(tag, { tag, receipt, consumer, dueMs });
      this.#count(consumer, 1);
      if (dueMs < (this.#timeout?.dueMs ?? Number.POSITIVE_INFINITY)) this.#checkTimeoutAt(dueMs);
    }
    return tag;
  }

  #checkTimeoutAt(dueMs: number): void {
    const { clock } = this.#context.components;
    const waitMs = Math.min(
      Math.max(dueMs - clock.elapsedMs(), TIMEOUT_CHECK_MS_MIN),
      TIMEOUT_CHECK_MS_MAX,
    );
    this.#timeout?.cancel();
    this.#timeout = { dueMs, cancel: clock.alarm(waitMs, () => this.#checkTimeout()) };
  }

  /** Closing the channel returns all its messages (SPEC AM13). */
  #checkTimeout(): void {
    this.#timeout = undefined;
    let dueMs = Number.POSITIVE_INFINITY;
    for (const entry of this.#unacked.values()) dueMs = Math.min(dueMs, entry.dueMs);
    if (this.#isStopped || !Number.isFinite(dueMs)) return;
    if (dueMs > this.#context.components.clock.elapsedMs()) this.#checkTimeoutAt(dueMs);
    else
      this.#context.fail(
        preconditionFailed(
          'a delivery was not acknowledged within the consumer timeout, so the messages of this channel were requeued; acknowledge sooner or raise x-consumer-timeout',
        ),
      );
  }

  #count(consumer: ConsumerState | undefined, change: number): void {
    if (!consumer) return;
    consumer.unacked += change;
    this.#prefetched += change;
  }

  #select(tag: number, multiple: boolean): Unacked[] {
    if (multiple && tag === 0) return [...this.#unacked.values()];
    const last = this.#unacked.get(tag);
    if (!last) throw preconditionFailed(`unknown delivery tag ${tag}`);
    if (!multiple) return [last];
    const selected: Unacked[] = [];
    for (const entry of this.#unacked.values()) {
      if (entry.tag > tag) break;
      selected.push(entry);
    }
    return selected;
  }

  #apply({ receipt, consumer }: Unacked, outcome: Outcome): void {
    this.#count(consumer, -1);
    this.#track(receipt.settle(outcome));
  }

  #track(write: Write | undefined): void {
    if (write === undefined || this.#writes.has(write.done)) return;
    const { done } = write;
    this.#writes.set(done, write);
    void done.catch((error) => this.#context.fail(error)).then(() => this.#writes.delete(done));
  }

  #failConsumer(consumerTag: string, state: ConsumerState, error: unknown): void {
    const { fail, client, send, responsesSent } = this.#context;
    if (this.#consumers.get(consumerTag) !== state || this.#isStopped) return;
    if (isMissing(error) && state.isActive) {
      this.cancel({ consumerTag }).catch(fail);
      // As in RabbitMQ, a channel that deletes the queue gets its delete-ok first.
      void responsesSent().then(() => {
        if (client.acceptsCancel && !this.#isStopped && !this.#consumers.has(consumerTag))
          send({ name: 'basic.cancel', consumerTag, noWait: true });
      });
    } else fail(error, 'basic.consume');
  }
}

function timeoutOf(method: Method<'basic.consume'>): number | undefined {
  const timeout = argumentsOf(method)['x-consumer-timeout'] ?? undefined;
  if (timeout === undefined) return undefined;
  if (Number.isInteger(timeout) && Number(timeout) > 0) return Number(timeout);
  throw preconditionFailed('x-consumer-timeout must be a positive integer of milliseconds');
}
