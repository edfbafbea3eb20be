/** The methods of a channel that name a queue, which may be a stream (SPEC AM3, AM5-AM7). */

import { hasScopeOn, permits, type ResourceGrant } from '../../core/access/permission.ts';
import { dialectAttribute } from '../../core/amqp/dialect.ts';
import {
  parseQueueName,
  parseQueueReference,
  parseStreamName,
  type StreamName,
} from '../../core/log/ids.ts';
import type { StreamSettings } from '../../core/log/settings.ts';
import { quote } from '../../core/quote.ts';
import { compareFields } from '../../core/values/field-table.ts';
import { authorize, authorizeBinding } from '../../services/access/authorize.ts';
import { callerOf } from '../../services/access/exclusive-queues.ts';
import { countErasable } from '../../services/dead-letters/count-kept.ts';
import { removeIfOrphaned } from '../../services/dead-letters/keeping-queues.ts';
import { checkNewQueue } from '../../services/policies/check-shadows.ts';
import { countReady, declareQueue, describeQueue } from '../../services/queues/manage-queue.ts';
import type { QueueEntry } from '../../services/queues/queue-catalog.ts';
import { recordedQueueDeletion } from '../../services/queues/queue-catalog.ts';
import { touchQueue } from '../../services/queues/sweep-queue.ts';
import { purgeQueue } from '../../services/queues/take-waiting.ts';
import { ignoreMissing, queueNotFound } from '../../services/shared/log-error.ts';
import { deleteStream } from '../../services/streams/change-stream.ts';
import { loadStream } from '../../services/streams/load-stream.ts';
import type { Subscription } from '../../services/subscriptions/consumer.ts';
import {
  attributesOf,
  consumerCount,
  type QueueAttributes,
} from '../../services/subscriptions/presence.ts';
import { declareBrokerStream } from '../sockets/declare-stream.ts';
import {
  argumentsOf,
  consumerPriority,
  isDirectReplyTo,
  newName,
  queueSettings,
  streamSettings,
} from './arguments.ts';
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import type { Method } from './codec/methods.ts';
import type { ChannelContext, Consumer } from './context.ts';
import type { Deliveries } from './deliveries.ts';
import { changeBinding, exchangeName } from './exchange-methods.ts';
import { waitBriefly } from './pending-publishes.ts';
import { DIRECT_REPLY_TO } from './publisher.ts';
import { consumeStream } from './stream-consumer.ts';

const COUNT_MAX = 2 ** 32 - 1;
const GENERATED_PREFIX = 'amq.gen-';

interface Target {
  readonly name: StreamName;
  /** Absent for a stream. */
  readonly queue?: QueueEntry;
}

type Status = Omit<Method<'queue.declare-ok'>, 'name'>;

export class QueueMethods {
  readonly #context: ChannelContext;
  readonly #deliveries: Deliveries;
  #lastDeclared = '';
  /** The queue of the last `basic.get`, if it had further messages. */
  #drainedQueue: string | undefined;
  #replyQueue: string | undefined;

  constructor(context: ChannelContext, deliveries: Deliveries) {
    this.#context = context;
    this.#deliveries = deliveries;
  }

  /** The queue behind this channel's direct reply-to consumer. */
  get replyQueue(): string | undefined {
    return this.#replyQueue;
  }

  async declare(method: Method<'queue.declare'>, sequence: number): Promise<Status> {
    if (isDirectReplyTo(method.queue) || (await this.#isReplyQueue(method.queue)))
      return { queue: method.queue, messageCount: 0, consumerCount: 1 };
    if (method.queue || method.passive) await this.#earlierPublishes(method.queue, sequence);
    const status = await (method.passive
      ? this.#inspect(method.queue || this.#lastDeclared)
      : this.#create(method));
    this.#lastDeclared = status.queue;
    return status;
  }

  async changeBinding(method: Method<'queue.bind' | 'queue.unbind'>): Promise<void> {
    const text = method.queue || this.#lastDeclared;
    const routingKey = method.queue ? method.routingKey : method.routingKey || text;
    authorizeBinding(this.#context.identity.principal, exchangeName(method.source), text);
    await changeBinding(this.#context, { ...method, routingKey }, async () => {
      const { name, queue } = await this.#load(text, 'write');
      return { kind: queue ? 'queue' : 'stream', name };
    });
  }

  async purge(method: Method<'queue.purge'>, sequence: number): Promise<Partial<Status>> {
    await this.#earlierPublishes(method.queue, sequence);
    const { name, queue } = await this.#loadToReadOrConfigure(method.queue);
    if (!queue) throw new AmqpError('NOT_IMPLEMENTED', 'a stream can only be purged over HTTP');
    return { messageCount: Math.min(await purgeQueue(this.#context.components, name), COUNT_MAX) };
  }

  async delete(method: Method<'queue.delete'>, sequence: number): Promise<Status | undefined> {
    await this.#earlierPublishes(method.queue, sequence);
    const { components, presence, dispatchers } = this.#context;
    const target = await this.#load(method.queue, 'configure').catch(ignoreMissing);
    const status = target && (await this.#status(target).catch(ignoreMissing));
    if (!target || !status) return undefined;
    const { name, queue } = target;
    if (method.ifUnused && !queue)
      throw preconditionFailed(
        'if-unused does not apply to streams, whose readers are not counted',
      );
    if (method.ifUnused && status.consumerCount > 0)
      throw preconditionFailed(`queue ${quote(name)} is in use`);
    if (method.ifEmpty && status.messageCount > 0)
      throw preconditionFailed(`queue ${quote(name)} is not empty`);
    if (method.ifEmpty && (await countErasable(components, name)) > 0)
      throw preconditionFailed(`queue ${quote(name)} has kept dead messages`);
    if (queue) {
      await recordedQueueDeletion(components, name, () => presence.deleteQueue(queue));
      dispatchers.notifyDeleted(queue);
    } else await deleteStream(components, name);
    return status;
  }

  async consume(requested: Method<'basic.consume'>): Promise<{ consumerTag: string }> {
    const consumerTag =
      requested.consumerTag || `amq.ctag-${this.#context.components.random.hex128()}`;
    const method = { ...requested, consumerTag, queue: requested.queue || this.#lastDeclared };
    await this.#deliveries.consume(method, (consumer) =>
      isDirectReplyTo(method.queue)
        ? this.#subscribeToReplies(method, consumer)
        : this.#subscribe(method, consumer),
    );
    return { consumerTag };
  }

  async get(method: Method<'basic.get'>, sequence: number): Promise<void> {
    // A loop through a backlog would otherwise take one message for each commit of a busy publisher.
    const isDraining = this.#drainedQueue === (method.queue || this.#lastDeclared);
    if (isDraining && (await this.#sendNext(method))) return;
    await this.#earlierPublishes(method.queue, sequence);
    if (!(await this.#sendNext(method))) this.#context.send({ name: 'basic.get-empty' });
  }

  /** A caller without a scope on the queue is refused without a wait, which would tell of its traffic. */
  #earlierPublishes(requested: string, sequence: number): Promise<void> | undefined {
    const { identity, pendingPublishes } = this.#context;
    const name = requested || this.#lastDeclared;
    return hasScopeOn(identity.principal, name)
      ? pendingPublishes.storedBefore(sequence, name)
      : undefined;
  }

  /** Returns false if the queue has no message. */
  #sendNext(method: Method<'basic.get'>): Promise<boolean> {
    const { client, components, transport, dispatchers } = this.#context;
    const run = async () => {
      await transport.readyToRespond();
      const target = await this.#load(method.queue, 'read');
      if (!target.queue)
        throw new AmqpError(
          'NOT_IMPLEMENTED',
          'basic.get does not apply to streams; use basic.consume',
        );
      const [delivery] = await Promise.all([
        transport.isOpen && dispatchers.of(target.queue).get(),
        this.#deliveries.flush(),
      ]);
      // The message is claimed, so it is sent even if the others cannot be counted.
      const count = delivery && (await countReady(components, target.name).catch(() => 0));
      if (delivery)
        this.#deliveries.sendGetOk(delivery, method.noAck, Math.min(count || 0, COUNT_MAX));
      this.#drainedQueue = count ? target.name : undefined;
      return Boolean(delivery);
    };
    const sent = client.lastGet.then(run, run);
    client.lastGet = sent;
    return sent;
  }

  async #subscribe(method: Method<'basic.consume'>, consumer: Consumer): Promise<Subscription> {
    const { name, queue } = await this.#load(method.queue, 'read');
    const { exclusive, noAck } = method;
    if (queue) {
      const stray = Object.keys(argumentsOf(method)).find((key) => key.startsWith('x-stream-'));
      if (stray) throw preconditionFailed(`${stray} applies only to streams`);
      return await this.#context.dispatchers
        .of(queue)
        .subscribe({ ...consumer, exclusive, priority: consumerPriority(method) });
    }
    const { prefetch } = this.#deliveries;
    if (noAck || exclusive)
      throw preconditionFailed(
        'a stream consumer must acknowledge messages and cannot be exclusive',
      );
    if (prefetch.consumer === 0 || prefetch.channel > 0)
      throw preconditionFailed(
        'a stream consumer needs a prefetch count; set it with basic.qos, without global',
      );
    return await consumeStream(this.#context, { stream: name, method }, consumer);
  }

  async #subscribeToReplies(
    { noAck }: Method<'basic.consume'>,
    consumer: Consumer,
  ): Promise<Subscription> {
    const { components, identity, dispatchers } = this.#context;
    authorize(identity.principal, 'read', DIRECT_REPLY_TO);
    if (!noAck || this.#replyQueue)
      throw preconditionFailed(
        `a channel can have one consumer of ${DIRECT_REPLY_TO}, which must use no-ack`,
      );
    const name = this.#generateName();
    const gateway = { durable: false, auto_delete: true, owner: this.#own(name), is_reply: true };
    const declaration = { principal: identity.principal, settings: {}, gateway };
    const { description } = await declareQueue(components, name, declaration);
    const { wake, cancel } = await dispatchers
      .of(description)
      .subscribe({ ...consumer, exclusive: true, priority: 0 });
    this.#replyQueue = name;
    return {
      wake,
      cancel: () => {
        this.#replyQueue = undefined;
        return cancel();
      },
    };
  }

  /** A responder can check that its caller is still there, although the queue is exclusive (SPEC AM6). */
  async #isReplyQueue(text: string): Promise<boolean> {
    const { identity, presence } = this.#context;
    if (!text.startsWith(GENERATED_PREFIX) || !hasScopeOn(identity.principal, text)) return false;
    const parsed = parseQueueName(text);
    const queue = parsed.kind === 'ok' ? await presence.findQueue(parsed.name) : undefined;
    return queue?.definition.gateway?.['is_reply'] === true;
  }

  #generateName(): StreamName {
    return newName(GENERATED_PREFIX + this.#context.components.random.hex128(), parseQueueName);
  }

  async #inspect(text: string): Promise<Status> {
    const target = await this.#loadToReadOrConfigure(text);
    if (target.queue) await touchQueue(this.#context.components, target.name);
    return await this.#status(target);
  }

  async #create(method: Method<'queue.declare'>): Promise<Status> {
    const {
      components,
      identity: { principal },
    } = this.#context;
    const name = method.queue ? newName(method.queue, parseQueueName) : this.#generateName();
    authorize(principal, 'configure', name);
    const existing = await this.#findQueue(name);
    if (existing) this.#requireSameFlags(existing, method);
    // A client can redeclare a generated name, but cannot choose one.
    else if (method.queue) newName(name, parseStreamName);
    const args = argumentsOf(method);
    if (args['x-queue-type'] === 'stream') {
      await this.#declareStream(name, streamSettings(method, args), args['x-max-age']);
      return await this.#status({ name });
    }
    const declaration = { principal, ...queueSettings(args) };
    const gateway = {
      durable: method.durable,
      auto_delete: method.autoDelete,
      ...dialectAttribute(components.dialect),
      ...(method.exclusive && { owner: this.#own(name) }),
    };
    const { created, description } = await declareQueue(components, name, {
      ...declaration,
      gateway,
    });
    // A concurrent declaration may have created the queue.
    this.#requireSameFlags(description, method);
    if (created) await this.#logWarnings(description);
    return queueStatus(description);
  }

  /** AMQP has no warnings. Clients redeclare on every connection, so only a new queue is checked (SPEC POL17). */
  async #logWarnings(queue: QueueEntry): Promise<void> {
    const { components, telemetry } = this.#context;
    for (const { code, message } of await checkNewQueue(components, queue))
      telemetry.warn(code, { queue: queue.name, message });
  }

  /** A numeric `maxAge` is ambiguous: the sender may mean seconds, and other brokers reject it (SPEC AM18). */
  async #declareStream(name: StreamName, settings: StreamSettings, maxAge: unknown): Promise<void> {
    const { components, telemetry } = this.#context;
    if (typeof maxAge === 'number' && !(await components.catalog.load(name))) {
      const fix = 'add a unit, such as "7D" or "3600s"';
      if (components.dialect === 'rabbitmq')
        throw preconditionFailed(`x-max-age must be a string, not ${maxAge}; ${fix}`);
      const message = `x-max-age ${maxAge} means ${maxAge} milliseconds; ${fix}`;
      telemetry.warn('duration_in_milliseconds', { stream: name, message });
    }
    await declareBrokerStream(this.#context, name, settings);
  }

  #requireSameFlags(queue: QueueEntry, method: Method<'queue.declare'>): void {
    const { durable = true, auto_delete = false, owner } = attributesOf(queue);
    this.#requireAccess(queue);
    if (method.exclusive !== (owner !== undefined))
      throw new AmqpError(
        'RESOURCE_LOCKED',
        `queue ${quote(queue.name)} already exists with exclusive ${!method.exclusive}`,
      );
    const difference = compareFields(
      { durable: owner ? durable : method.durable, auto_delete: method.autoDelete },
      { durable, auto_delete },
    );
    if (difference)
      throw preconditionFailed(
        `queue ${quote(queue.name)} already exists with ${difference.field} ${difference.actual}`,
      );
  }

  #requireAccess(queue: QueueEntry): void {
    const { owner } = attributesOf(queue);
    if (owner && owner.connection !== this.#context.connectionId)
      throw new AmqpError(
        'RESOURCE_LOCKED',
        `queue ${quote(queue.name)} is exclusive to another connection`,
      );
  }

  #loadToReadOrConfigure(requested: string): Promise<Target> {
    const text = requested || this.#lastDeclared;
    const { principal } = this.#context.identity;
    return this.#load(text, permits(principal, 'configure', text) ? 'configure' : 'read');
  }

  #own(name: StreamName): NonNullable<QueueAttributes['owner']> {
    const { presence, connectionId, identity } = this.#context;
    const caller = callerOf(identity.principal);
    return { ...presence.own(connectionId, name), ...(caller && { caller }) };
  }

  /** An empty name means the queue that the channel declared last. */
  async #load(requested: string, grant: ResourceGrant): Promise<Target> {
    const { components, identity } = this.#context;
    const text = requested || this.#lastDeclared;
    authorize(identity.principal, grant, text);
    if (/^amq\.delayed[-.]/.test(text))
      throw new AmqpError('ACCESS_REFUSED', 'the queue of a delayed exchange is internal');
    const parsed = parseQueueReference(text);
    if (parsed.kind === 'reject') throw queueNotFound(text);
    const { name } = parsed;
    await removeIfOrphaned(components, name);
    const queue = await this.#findQueue(name);
    if (queue) this.#requireAccess(queue);
    else if (!(await loadStream(components, name).catch(ignoreMissing))) throw queueNotFound(name);
    return { name, ...(queue && { queue }) };
  }

  /** Also waits for the requeues of other channels (SPEC AM20). */
  async #findQueue(name: StreamName): Promise<QueueEntry | undefined> {
    const { components, presence, dispatchers } = this.#context;
    const queue = await presence.findQueue(name);
    const requeues = queue && dispatchers.flushRequeues(queue);
    if (requeues !== undefined) await waitBriefly(components.clock, [requeues]);
    return queue;
  }

  async #status({ name, queue }: Target): Promise<Status> {
    const { components } = this.#context;
    if (queue) return queueStatus(await describeQueue(components, name));
    const { first, next } = await loadStream(components, name);
    return { queue: name, messageCount: Math.min(next - first, COUNT_MAX), consumerCount: 0 };
  }
}

function queueStatus(queue: QueueEntry & { readonly ready: number }): Status {
  return {
    queue: queue.name,
    messageCount: Math.min(queue.ready, COUNT_MAX),
    consumerCount: consumerCount(queue),
  };
}
