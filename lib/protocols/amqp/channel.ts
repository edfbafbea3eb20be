/**
 * The state machine of a channel. Commands run in order. Publishes and acks are batched in the background, and every
 * other method waits for them first (SPEC AM3, AM10).
 */

import { isCorrupt } from '../../ports/store-error.ts';
import { asFields } from '../../wire/fields.ts';
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import { FRAME, type Frame } from './codec/frames.ts';
import {
  closeFields,
  decodeMethod,
  type MethodName,
  type OutgoingMethod,
} from './codec/methods.ts';
import {
  type Command,
  ContentAssembler,
  type PlainMethod,
  type Publish,
} from './content-assembler.ts';
import type { ChannelContext, ConnectionContext } from './context.ts';
import { Deliveries } from './deliveries.ts';
import { exchangeBinding, exchangeDeclare, exchangeDelete } from './exchange-methods.ts';
import { clientError } from './identity.ts';
import { Publisher } from './publisher.ts';
import { QueueMethods } from './queue-methods.ts';

const WITHOUT_OK = new Set<MethodName>(['basic.get', 'basic.recover-async', 'basic.cancel-ok']);
const MAY_ADD_CREDIT = new Set<MethodName>([
  'basic.consume',
  'basic.qos',
  'basic.recover',
  'channel.flow',
  'tx.commit',
]);
const SEES_PUBLISHES = new Set<MethodName>([
  'basic.get',
  'queue.declare',
  'queue.purge',
  'queue.delete',
]);
const NAME_FIELDS = new Set(['exchange', 'queue', 'source', 'destination']);

export interface ChannelEvents {
  closed(): void;
  failConnection(error: unknown, cause?: MethodName): void;
}

export class Channel {
  readonly deliveries: Deliveries;
  readonly #context: ChannelContext;
  readonly #events: ChannelEvents;
  readonly #assembler: ContentAssembler;
  readonly #publisher: Publisher;
  readonly #queues: QueueMethods;
  #inbox: Command[] = [];
  /** The place of each method that waits for other channels' publishes, among all that the server has read. */
  readonly #sequences = new WeakMap<PlainMethod, number>();
  #running: Promise<void> | undefined;
  #released: Promise<void> | undefined;
  /** Set by the first error, after which commands are discarded. */
  #failure: Promise<void> | undefined;
  #hasSentClose = false;
  #hasPeerClosed = false;
  /** Uncommitted publishes. Undefined unless the channel is transactional. */
  #transaction: Publish[] | undefined;

  constructor(id: number, connection: ConnectionContext, events: ChannelEvents) {
    this.#events = events;
    this.#context = {
      ...connection,
      send: (method, content) => connection.transport.send(id, method, content),
      responsesSent: async () => await this.#running,
      fail: (error, cause) => this.#fail(error, cause),
    };
    this.#assembler = new ContentAssembler(connection, () => this.#transaction !== undefined);
    this.deliveries = new Deliveries(this.#context);
    this.#queues = new QueueMethods(this.#context, this.deliveries);
    this.#publisher = new Publisher(this.#context, () => this.#queues.replyQueue);
  }

  onFrame(frame: Frame): void {
    try {
      this.#readFrame(frame);
    } catch (error) {
      if (this.#closesConnection(error)) throw error;
      if (this.#released !== undefined) return;
      const cause = frame.type === FRAME.method ? undefined : 'basic.publish';
      // Earlier commands still run.
      void this.release().then(() => this.#fail(error, cause));
    }
  }

  /** Finishes the received commands, then requeues unacknowledged deliveries. Never rejects. */
  release(): Promise<void> {
    this.#released ??= (async () => {
      this.#assembler.discard();
      this.deliveries.stop();
      await this.#running;
      for (const { release } of this.#takeTransaction()) release?.();
      await this.#publisher.flush();
      this.#context.pendingPublishes.finish(this.#publisher, Number.POSITIVE_INFINITY);
      await this.deliveries.close();
    })().catch((error) => this.#events.failConnection(error));
    return this.#released;
  }

  #readFrame(frame: Frame): void {
    if (this.#released !== undefined) {
      const name = frame.type === FRAME.method && decodeMethod(frame.payload).name;
      if (name === 'channel.close' || name === 'channel.close-ok') this.#onClose(name);
      return;
    }
    const command = this.#assembler.add(frame);
    if (command?.method.name === 'channel.close') this.#onClose('channel.close');
    else if (command) this.#enqueue(command);
  }

  #enqueue(command: Command): void {
    const { transport, pendingPublishes } = this.#context;
    transport.addBacklog(command.bytes);
    if (command.content) pendingPublishes.add(this.#publisher, command.method, command.content);
    else if (SEES_PUBLISHES.has(command.method.name))
      this.#sequences.set(command.method, pendingPublishes.nextSequence());
    this.#inbox.push(command);
    this.#running ??= this.#run();
  }

  #onClose(name: 'channel.close' | 'channel.close-ok'): void {
    if (this.#hasPeerClosed) return;
    this.#hasPeerClosed = true;
    if (name === 'channel.close-ok' && this.#hasSentClose) this.#events.closed();
    else void this.#confirmClose();
  }

  async #confirmClose(): Promise<void> {
    await this.release();
    // An error in an earlier command is reported first.
    await this.#failure;
    this.#context.send({ name: 'channel.close-ok' });
    this.#events.closed();
  }

  #fail(error: unknown, cause?: MethodName): void {
    if (this.#failure !== undefined) return;
    // Damage concerns one queue or stream, and reconnecting would not help.
    if (!isCorrupt(error) && this.#closesConnection(error)) {
      this.#failure = this.release();
      this.#events.failConnection(error, cause);
      return;
    }
    const fields = closeFields(this.#context.identity.report(error, cause), cause);
    this.#failure = this.release().then(() => {
      this.#context.send({ name: 'channel.close', ...fields });
      this.#hasSentClose = true;
    });
  }

  #closesConnection(error: unknown): boolean {
    const known = clientError(error);
    if (known?.isUnsupported) return this.#context.components.dialect === 'rabbitmq';
    return known?.closesConnection ?? true;
  }

  async #run(): Promise<void> {
    // Lets the rest of the socket's chunk arrive, so that it forms one batch.
    await undefined;
    while (this.#inbox.length > 0) {
      for (const command of this.#inbox.splice(0)) {
        try {
          const pending = this.#execute(command);
          if (pending !== undefined) await pending;
        } catch (error) {
          this.#fail(error, command.method.name);
        }
        this.#context.transport.addBacklog(-command.bytes);
      }
    }
    this.#running = undefined;
  }

  #execute(command: Command): Promise<void> | undefined {
    if (this.#failure !== undefined) return void (command.content && command.release?.());
    if (command.content) this.#publish(command);
    else if (
      command.method.name === 'basic.ack' ||
      command.method.name === 'basic.nack' ||
      command.method.name === 'basic.reject'
    )
      this.deliveries.settle(command.method);
    else return this.#call(command.method);
    return undefined;
  }

  #publish(publish: Publish): void {
    if (publish.method.immediate) {
      publish.release?.();
      throw new AmqpError('NOT_IMPLEMENTED', 'immediate is not supported');
    }
    if (this.#transaction) {
      this.#transaction.push(publish);
      this.#context.pendingPublishes.finish(this.#publisher, 1);
      this.#context.transport.addIncomplete(publish.bytes);
    } else this.#publisher.add(publish);
  }

  async #call(received: PlainMethod): Promise<void> {
    const method =
      this.#context.components.dialect === 'rabbitmq' ? withoutLineBreaks(received) : received;
    await this.#publisher.flush();
    // A get writes the acks together with its claim.
    await (method.name === 'basic.get' ? this.deliveries.flushUrgent() : this.deliveries.flush());
    // The embedded store serves reads without yielding, so pipelined calls would starve other connections.
    await this.#context.takeTurn();
    if (this.#failure !== undefined) return;
    const fields = await this.#dispatch(method, this.#sequences.get(received) ?? 0);
    this.#audit(method);
    if (this.#failure || WITHOUT_OK.has(method.name)) return;
    if (!('noWait' in method && method.noWait))
      this.#context.send({ ...asFields(fields), name: `${method.name}-ok` } as OutgoingMethod);
    if (MAY_ADD_CREDIT.has(method.name)) this.deliveries.activate();
  }

  /** Returns the fields of the `-ok` reply, if it has any. */
  #dispatch(method: PlainMethod, sequence: number): unknown {
    switch (method.name) {
      case 'exchange.declare':
        return exchangeDeclare(this.#context, method);
      case 'exchange.delete':
        return exchangeDelete(this.#context, method);
      case 'exchange.bind':
      case 'exchange.unbind':
        return exchangeBinding(this.#context, method);
      case 'queue.declare':
        return this.#queues.declare(method, sequence);
      case 'queue.bind':
      case 'queue.unbind':
        return this.#queues.changeBinding(method);
      case 'queue.purge':
        return this.#queues.purge(method, sequence);
      case 'queue.delete':
        return this.#queues.delete(method, sequence);
      case 'basic.consume':
        return this.#queues.consume(method);
      case 'basic.get':
        return this.#queues.get(method, sequence);
      case 'basic.cancel':
        return this.deliveries.cancel(method);
      case 'basic.cancel-ok':
        return undefined;
      case 'basic.qos':
        return this.deliveries.setPrefetch(method);
      case 'basic.recover':
      case 'basic.recover-async':
        return this.deliveries.requeueAll('requeue');
      case 'channel.flow':
        return this.deliveries.setFlow(method);
      case 'confirm.select':
      case 'tx.select':
        return this.#selectMode(method.name === 'tx.select');
      case 'tx.commit':
      case 'tx.rollback':
        return this.#endTransaction(method.name === 'tx.commit');
      case 'channel.open':
        throw new AmqpError('CHANNEL_ERROR', 'the channel is already open');
      default:
        throw new AmqpError('COMMAND_INVALID', `unexpected ${method.name}`);
    }
  }

  #audit(method: PlainMethod): void {
    if (!/^(?:exchange|queue)\./.test(method.name) || ('passive' in method && method.passive))
      return;
    const names = Object.entries(method).filter(([field]) => NAME_FIELDS.has(field));
    this.#context.identity.audit('admin_request', {
      operation: method.name,
      status: 200,
      ...Object.fromEntries(names),
    });
  }

  #selectMode(isTransactional: boolean): void {
    if (isTransactional ? this.#publisher.confirms : this.#transaction)
      throw preconditionFailed('a channel cannot use both transactions and confirms');
    if (isTransactional) {
      this.#transaction ??= [];
      this.deliveries.deferSettlements();
    } else this.#publisher.confirms = true;
  }

  /** Stores publishes before acks, so a crash in between duplicates work instead of losing it. */
  async #endTransaction(commits: boolean): Promise<void> {
    if (!this.#transaction)
      throw preconditionFailed('the channel is not transactional; send tx.select first');
    const publishes = this.#takeTransaction();
    if (commits) await this.#publisher.commit(publishes);
    else for (const { release } of publishes) release?.();
    if (commits && !this.#failure) await this.deliveries.commit();
    else this.deliveries.rollBack();
  }

  #takeTransaction(): Publish[] {
    const publishes = this.#transaction?.splice(0) ?? [];
    for (const { bytes } of publishes) this.#context.transport.addIncomplete(-bytes);
    return publishes;
  }
}

/** RabbitMQ removes them from names, which often come from a file or a variable (SPEC AM18). */
function withoutLineBreaks(method: PlainMethod): PlainMethod {
  const names = Object.entries(method)
    .filter(([field]) => NAME_FIELDS.has(field))
    .map(([field, name]) => [field, String(name).replace(/[\r\n]/g, '')]);
  return { ...method, ...Object.fromEntries(names) };
}
