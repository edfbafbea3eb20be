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
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import type { Method } from './codec/methods.ts';
import type { ChannelContext, Consumer, Delivery } from './context.ts';

/** Applies when the client sets no limit. */
const PREFETCH_MAX = 65_535;
/** Per connection. */
const CONSUMERS_MAX = 4_096;

interface ConsumerState {
  readonly queue: string;
  subscription?: Subscription;
  /** False until consume-ok is sent, and after a cancel. */
  isActive: boolean;
  unacked: number;
}

interface Unacked {
  readonly tag: number;
  readonly receipt: Receipt;
  /** Absent for basic.get. */
  readonly consumer: ConsumerState | undefined;
}

export class Deliveries {
  /** Zero means no limit. */
  readonly prefetch = { consumer: 0, channel: 0 };
  readonly #context: ChannelContext;
  readonly #consumers = new Map<string, ConsumerState>();
  readonly #writes = new Map<Promise<void>, Write>();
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
    { queue, consumerTag, noAck }: Method<'basic.consume'>,
    subscribe: (consumer: Consumer) => Promise<Subscription>,
  ): Promise<void> {
    const { client, send } = this.#context;
    if (this.#consumers.has(consumerTag))
      throw new AmqpError('NOT_ALLOWED', `consumer tag ${quote(consumerTag)} is already in use`);
    if (client.consumers >= CONSUMERS_MAX)
      throw new AmqpError(
        'RESOURCE_ERROR',
        `a connection can have at most ${CONSUMERS_MAX} consumers`,
      );
    const state: ConsumerState = { queue, isActive: false, unacked: 0 };
    client.consumers++;
    this.#consumers.set(consumerTag, state);
    state.subscription = await subscribe({
      credit: () => this.#credit(state, noAck),
      deliver: ({ message, redelivered, receipt }) => {
        const deliveryTag = this.#register(receipt, state, noAck);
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
      this.#context.client.consumers--;
      await state.subscription?.cancel();
    }
    return { consumerTag };
  }

  sendGetOk(
    { message, redelivered, receipt }: Delivery,
    noAck: boolean,
    messageCount: number,
  ): void {
    const deliveryTag = this.#register(receipt, undefined, noAck);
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

  async requeueAll(): Promise<void> {
    for (const entry of this.#unacked.values()) this.#apply(entry, 'requeue');
    this.#unacked.clear();
    await this.flush();
  }

  /** Resolves when all settlements so far are durable or have failed the channel. */
  async flush(): Promise<void> {
    for (const write of this.#writes.values()) write.flush?.();
    await Promise.allSettled(this.#writes.keys());
  }

  /** Ends deliveries immediately. Acks that were already received still apply. */
  stop(): void {
    this.#isStopped = true;
  }

  async close(): Promise<void> {
    this.rollBack();
    await this.requeueAll();
    await Promise.all(
      [...this.#consumers.keys()].map((consumerTag) => this.cancel({ consumerTag })),
    );
  }

  #credit({ isActive, unacked }: ConsumerState, noAck: boolean): number {
    if (!isActive || this.#isStopped || !this.#isFlowing || !this.#context.transport.canDeliver)
      return 0;
    if (noAck) return PREFETCH_MAX;
    const { consumer, channel } = this.prefetch;
    const shared = channel > 0 ? channel - this.#prefetched : PREFETCH_MAX;
    return Math.max(Math.min((consumer || PREFETCH_MAX) - unacked, shared), 0);
  }

  #register(receipt: Receipt, consumer: ConsumerState | undefined, noAck: boolean): number {
    const tag = ++this.#lastTag;
    receipt.onLost = this.#context.fail;
    if (noAck) this.#track(receipt.settle('ack'));
    else {
      this.#unacked.set(tag, { tag, receipt, consumer });
      this.#count(consumer, 1);
    }
    return tag;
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
