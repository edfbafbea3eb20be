/**
 * The publishes of one channel. One batch is in flight, and messages that arrive meanwhile form the next. A message is
 * confirmed once every destination has stored it (SPEC AM10, AM11).
 */
import { hasNonTextFilterValue } from '../../core/filter/unmatchable-headers.ts';
import { MESSAGES_PER_REQUEST_MAX, REQUEST_BYTES_MAX } from '../../core/log/limits.ts';
import { quote } from '../../core/quote.ts';
import { DISK_FULL_ADVICE, isDiskFull } from '../../ports/store-error.ts';
import { authorizeExchange } from '../../services/access/authorize.ts';
import {
  type ExchangeResult,
  publishToExchange,
} from '../../services/exchanges/publish-to-exchange.ts';
import { BatchBuilder } from '../../services/publish/batch-builder.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { isDirectReplyTo } from './arguments.ts';
import { preconditionFailed } from './codec/amqp-error.ts';
import { decodeProperties } from './codec/frames.ts';
import type { Publish } from './content-assembler.ts';
import type { ChannelContext } from './context.ts';
import { exchangeName, exchangeReference } from './exchange-methods.ts';
import { clientError } from './identity.ts';
import { type Metadata, toMetadata } from './message-mapping.ts';

export const DIRECT_REPLY_TO = 'amq.rabbitmq.reply-to';

/** Consecutive messages usually have the same properties, which are decoded once. */
interface DecodedProperties {
  readonly encoded: Buffer;
  readonly metadata: Metadata;
  readonly hasPriority: boolean;
  readonly isUnfilterable: boolean;
}

export class Publisher {
  confirms = false;
  readonly #context: ChannelContext;
  readonly #replyQueue: () => string | undefined;
  readonly #waiting: Publish[] = [];
  #running: Promise<void> | undefined;
  #hasFailed = false;
  #isTransactional = false;
  #lastTag = 0;

  constructor(context: ChannelContext, replyQueue: () => string | undefined) {
    this.#context = context;
    this.#replyQueue = replyQueue;
  }

  add(publish: Publish): void {
    this.#context.transport.addBacklog(publish.bytes);
    this.#waiting.push(publish);
    this.#running ??= this.#run();
  }

  async flush(): Promise<void> {
    await this.#running;
  }

  async commit(publishes: readonly Publish[]): Promise<void> {
    this.#isTransactional = true;
    for (const publish of publishes) this.add(publish);
    await this.flush();
  }

  async #run(): Promise<void> {
    const { takeTurn, transport, fail, pendingPublishes, inputBudget } = this.#context;
    for (let first = this.#waiting[0]; first; first = this.#waiting[0]) {
      await takeTurn();
      const { exchange } = first.method;
      const batch = this.#takeBatch(exchange);
      const bytes = batch.reduce((sum, publish) => sum + publish.bytes, 0);
      // A large message already has an upload turn, and must not take all the room.
      const charged = Math.min(bytes, REQUEST_BYTES_MAX);
      try {
        if (!this.#hasFailed)
          await inputBudget.admit(charged, () => this.#publish(exchange, batch));
      } catch (error) {
        this.#hasFailed = true;
        fail(error, 'basic.publish');
      }
      for (const { release } of batch) release?.();
      if (!this.#isTransactional) pendingPublishes.finish(this, batch.length);
      transport.addBacklog(-bytes);
    }
    this.#running = undefined;
  }

  #takeBatch(exchange: string): Publish[] {
    let total = 0;
    const end = this.#waiting.findIndex(({ method, bytes }, index) => {
      total += bytes;
      return (
        method.exchange !== exchange ||
        total > REQUEST_BYTES_MAX ||
        index === MESSAGES_PER_REQUEST_MAX
      );
    });
    return this.#waiting.splice(0, end < 0 ? this.#waiting.length : Math.max(end, 1));
  }

  /** Halves a rejected batch. This satisfies per-request limits, and stores the messages before an invalid one. */
  async #publish(exchange: string, batch: readonly Publish[]): Promise<void> {
    let result: ExchangeResult;
    try {
      result = await this.#store(exchange, batch);
    } catch (error) {
      if (!clientError(error)) {
        this.#onFailure(error);
        this.#confirm({ isAck: false, count: batch.length });
        return;
      }
      if (batch.length === 1 || (error instanceof LogError && error.sideEffects !== 'none'))
        throw error;
      await this.#publish(exchange, batch.slice(0, batch.length >> 1));
      await this.#publish(exchange, batch.slice(batch.length >> 1));
      return;
    }
    this.#respond(batch, result);
  }

  async #store(exchange: string, publishes: readonly Publish[]): Promise<ExchangeResult> {
    const {
      components,
      takeTurn,
      identity: { principal },
    } = this.#context;
    authorizeExchange(principal, 'write', exchangeName(exchange));
    const builder = publishes.length > 1 ? new LimitedBuilder() : new BatchBuilder();
    const prioritized = new Set<number>();
    const unfilterable = new Set<number>();
    let last: DecodedProperties | undefined;
    for (const [index, { method, content }] of publishes.entries()) {
      const { properties, body } = content;
      if (!last?.encoded.equals(properties)) last = this.#decode(properties);
      if (last.hasPriority) prioritized.add(index);
      if (last.isUnfilterable) unfilterable.add(index);
      builder.add({ body, routingKey: method.routingKey, ...last.metadata }, 'message');
    }
    const { batch } = builder.finish();
    const result = await publishToExchange(components, {
      exchange: exchangeReference(exchange),
      principal,
      batch,
      takeTurn,
      storesPrefix: true,
      followsBrokers: true,
    });
    if (prioritized.size + unfilterable.size > 0)
      await this.#context.ignoredProperties.check(result.destinations, {
        prioritized,
        unfilterable,
      });
    return result;
  }

  #decode(encoded: Buffer): DecodedProperties {
    const properties = decodeProperties(encoded);
    const { user, principal } = this.#context.identity;
    if ((properties.user_id ?? user) !== user)
      throw preconditionFailed(`user_id must be the authenticated user, ${quote(user)}`);
    if (isDirectReplyTo(properties.reply_to)) {
      const queue = this.#replyQueue();
      if (!queue)
        throw preconditionFailed(
          `consume from ${DIRECT_REPLY_TO} on this channel before using it as reply_to`,
        );
      properties.reply_to = queue;
    }
    const { components, bodyBytesMax } = this.#context;
    const metadata = {
      ...toMetadata(properties, { principal, nowMs: components.clock.nowMs() }),
      amqp: { bodyBytesMax },
    };
    const headers = metadata.headers?.parsed;
    const isUnfilterable =
      headers !== undefined && hasNonTextFilterValue(headers, metadata.properties);
    return { encoded, metadata, hasPriority: Boolean(properties.priority), isUnfilterable };
  }

  #respond(batch: readonly Publish[], { destinations, undelivered }: ExchangeResult): void {
    for (const { outcome } of destinations) {
      if (outcome.kind === 'failed') this.#onFailure(outcome.error);
      else if (outcome.kind === 'rejected' && outcome.reason.code !== 'queue_full')
        throw outcome.reason;
    }
    let run = { isAck: true, count: 0 };
    batch.forEach(({ method: { mandatory, exchange, routingKey }, content }, index) => {
      const reason = undelivered.get(index);
      if (reason === 'unrouted' && mandatory)
        this.#context.send(
          { name: 'basic.return', replyCode: 312, replyText: 'NO_ROUTE', exchange, routingKey },
          content,
        );
      const isAck = reason === undefined || reason === 'unrouted';
      if (!isAck && this.#isTransactional)
        throw preconditionFailed('a full queue rejected part of the transaction');
      // Without confirms, AMQP has no way to tell the publisher.
      if (!isAck && !this.confirms) this.#context.components.metrics.dropped.queue_full.add(1);
      if (isAck !== run.isAck) {
        this.#confirm(run);
        run = { isAck, count: 0 };
      }
      run.count++;
    });
    this.#confirm(run);
  }

  /** Without confirms, closing is the only way to report a lost message. */
  #onFailure(error: unknown): void {
    if (!this.confirms) throw error;
    const { identity, client, transport } = this.#context;
    identity.report(error, 'basic.publish');
    if (!isDiskFull(error) || !client.acceptsBlocked) return;
    // A nack has no text. The block ends at once, because the connection's consumers must be able to drain the disk.
    transport.send(0, { name: 'connection.blocked', reason: DISK_FULL_ADVICE });
    transport.send(0, { name: 'connection.unblocked' });
  }

  #confirm({ isAck, count }: { readonly isAck: boolean; readonly count: number }): void {
    if (!this.confirms || count === 0) return;
    this.#lastTag += count;
    this.#context.send({
      name: isAck ? 'basic.ack' : 'basic.nack',
      deliveryTag: this.#lastTag,
      multiple: count > 1,
    });
  }
}

/** Headers can grow severalfold as JSON, so their wire size does not bound the batch. */
class LimitedBuilder extends BatchBuilder {
  override add(...message: Parameters<BatchBuilder['add']>): void {
    super.add(...message);
    if (this.bytes > REQUEST_BYTES_MAX) throw preconditionFailed('the batch is too large');
  }
}
