/** The state machine of a connection: handshake, channels, loss of access and closing (SPEC AM1, AM2). */
import type { Socket } from 'node:net';
import type { Principal } from '../../core/access/permission.ts';
import { HANDSHAKE_MS_MAX } from '../sockets/listener.ts';
import { vhostError } from '../sockets/login.ts';
import { Channel } from './channel.ts';
import { AmqpError } from './codec/amqp-error.ts';
import { decodeTable, encodeObject } from './codec/field-table.ts';
import { FRAME, FRAME_BYTES_MAX, FRAME_BYTES_MIN, type Frame } from './codec/frames.ts';
import {
  closeFields,
  decodeMethod,
  type Method,
  type MethodName,
  type OutgoingMethod,
} from './codec/methods.ts';
import type { ConnectionContext, Gateway } from './context.ts';
import { clientError, Identity } from './identity.ts';
import { Transport } from './transport.ts';

const CHANNELS_MAX = 2_047;
const HEARTBEAT_SECONDS = 60;

const CAPABILITIES = {
  publisher_confirms: true,
  'basic.nack': true,
  'connection.blocked': true,
  consumer_cancel_notify: true,
  consumer_priorities: true,
  exchange_exchange_bindings: true,
  authentication_failure_close: true,
  per_consumer_qos: true,
  direct_reply_to: true,
};

export class Connection {
  /** Resolves when the socket is closed and all resources are released. */
  readonly ended: Promise<void>;
  readonly #context: ConnectionContext;
  readonly #channels = new Map<number, Channel>();
  /** The only method besides close that channel 0 accepts next. */
  #expected: MethodName | undefined = 'connection.start-ok';
  /** Zero until the handshake is complete. */
  #channelMax = 0;
  #tunedChannelMax = 0;
  #released: Promise<void> | undefined;
  #hasFailed = false;
  #hasPeerClosed = false;
  #cancelDeadline: (() => void) | undefined;

  constructor(socket: Socket, gateway: Gateway) {
    const { clock, random } = gateway.components;
    const transport = new Transport(
      socket,
      { clock, inputBudget: gateway.inputBudget, uploads: gateway.uploads },
      {
        start: () => this.#start(),
        frame: (frame) => this.#onFrame(frame),
        error: (error) => this.fail(error),
        drain: () => {
          for (const channel of this.#channels.values()) channel.deliveries.wake();
        },
      },
    );
    const identity = new Identity(gateway, socket.remoteAddress);
    this.#context = {
      ...gateway,
      components: { ...gateway.components, caller: identity.caller },
      transport,
      connectionId: random.hex128(),
      identity,
      client: {
        acceptsCancel: false,
        acceptsBlocked: false,
        consumers: 0,
        lastGet: Promise.resolve(),
      },
    };
    this.#cancelDeadline = clock.alarm(HANDSHAKE_MS_MAX, () => socket.destroy());
    this.ended = transport.closed.then(() => this.#release());
  }

  /** The server closed the connection before it was open. */
  get wasRefused(): boolean {
    return this.#hasFailed && this.#channelMax === 0;
  }

  get principal(): Principal {
    return this.#context.identity.principal;
  }

  get channels(): readonly number[] {
    return [...this.#channels.keys()];
  }

  fail(error: unknown, cause?: MethodName): void {
    // A write that fails while the connection closes must still be reported.
    if (this.#released !== undefined && clientError(error)) return;
    const fields = closeFields(this.#context.identity.report(error, cause), cause);
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    void this.#release().then(() => {
      this.#send({ name: 'connection.close', ...fields });
      this.#context.transport.linger();
    });
  }

  #send(method: OutgoingMethod): void {
    this.#context.transport.send(0, method);
  }

  #start(): void {
    const { version } = this.#context;
    this.#send({
      name: 'connection.start',
      versionMinor: 9,
      serverProperties: encodeObject({
        product: 'Varve',
        version,
        platform: 'Node.js',
        capabilities: CAPABILITIES,
      }),
      mechanisms: Buffer.from('PLAIN AMQPLAIN'),
      locales: Buffer.from('en_US'),
    });
  }

  #onFrame(frame: Frame): void {
    try {
      if (frame.channel !== 0) this.#onChannelFrame(frame);
      else if (frame.type === FRAME.method) this.#onMethod(decodeMethod(frame.payload));
      else if (frame.type !== FRAME.heartbeat)
        throw new AmqpError('UNEXPECTED_FRAME', 'channel 0 carries no content');
    } catch (error) {
      this.fail(error);
    }
  }

  #onChannelFrame(frame: Frame): void {
    if (this.#released !== undefined) return;
    const { channel: id, type, payload } = frame;
    const channel = this.#channels.get(id);
    if (channel) {
      channel.onFrame(frame);
      return;
    }
    const name = type === FRAME.method && decodeMethod(payload).name;
    // Both sides closed the channel at the same time.
    if (name === 'channel.close-ok') return;
    if (name !== 'channel.open') throw new AmqpError('CHANNEL_ERROR', `channel ${id} is not open`);
    if (id > this.#channelMax)
      throw new AmqpError(
        'CHANNEL_ERROR',
        `channel ${id} exceeds the negotiated maximum of ${this.#channelMax}`,
      );
    this.#channels.set(
      id,
      new Channel(id, this.#context, {
        closed: () => this.#channels.delete(id),
        failConnection: (error, cause) => this.fail(error, cause),
      }),
    );
    this.#context.transport.send(id, { name: 'channel.open-ok' });
  }

  #onMethod(method: Method): void {
    const { name } = method;
    if (name === 'connection.close' || name === 'connection.close-ok') {
      if (this.#hasPeerClosed) return;
      this.#hasPeerClosed = true;
      void this.#release().then(async () => {
        // Lets the report of a failed write go out first.
        await this.#context.takeTurn();
        if (name === 'connection.close') this.#send({ name: 'connection.close-ok' });
        this.#context.transport.end();
      });
    } else if (name === this.#expected && !this.#released) {
      this.#expected = undefined;
      this.#negotiate(method).catch((error) => this.fail(error, name));
    } else throw new AmqpError('COMMAND_INVALID', `unexpected ${name} on channel 0`);
  }

  async #negotiate(method: Method): Promise<void> {
    const { identity, client } = this.#context;
    if (method.name === 'connection.start-ok') {
      await identity.logIn(method);
      const { capabilities } = JSON.parse(decodeTable(method.clientProperties).json);
      client.acceptsCancel = capabilities?.consumer_cancel_notify === true;
      client.acceptsBlocked = capabilities?.['connection.blocked'] === true;
      this.#expected = 'connection.tune-ok';
      this.#send({
        name: 'connection.tune',
        channelMax: CHANNELS_MAX,
        frameMax: FRAME_BYTES_MAX,
        heartbeat: HEARTBEAT_SECONDS,
      });
    } else if (method.name === 'connection.tune-ok') this.#tune(method);
    else if (method.name === 'connection.open') this.#open(method);
    else if (method.name === 'connection.update-secret') {
      await identity.renew(method.newSecret.toString());
      for (const channel of this.#channels.values()) channel.deliveries.reauthorize();
      this.#send({ name: 'connection.update-secret-ok' });
      this.#watchAccess();
    }
  }

  #tune({ frameMax, channelMax, heartbeat }: Method<'connection.tune-ok'>): void {
    const size = frameMax || FRAME_BYTES_MAX;
    if (size < FRAME_BYTES_MIN || size > FRAME_BYTES_MAX)
      throw new AmqpError(
        'NOT_ALLOWED',
        `frame_max must be from ${FRAME_BYTES_MIN} to ${FRAME_BYTES_MAX}`,
      );
    this.#tunedChannelMax = Math.min(channelMax || CHANNELS_MAX, CHANNELS_MAX);
    this.#context.transport.tune(size, heartbeat);
    this.#expected = 'connection.open';
  }

  #open({ virtualHost }: Method<'connection.open'>): void {
    const error = vhostError(virtualHost, this.#context.vhost);
    if (error) throw new AmqpError('NOT_ALLOWED', error);
    this.#channelMax = this.#tunedChannelMax;
    this.#send({ name: 'connection.open-ok' });
    this.#watchAccess();
  }

  #watchAccess(): void {
    if (this.#released !== undefined) return;
    const { access, identity } = this.#context;
    this.#expected = 'connection.update-secret';
    this.#cancelDeadline?.();
    this.#cancelDeadline = access?.authenticator.watch(identity.principal, (reason) =>
      this.fail(new AmqpError('CONNECTION_FORCED', reason)),
    );
  }

  #release(): Promise<void> {
    const { presence, connectionId, identity } = this.#context;
    this.#cancelDeadline?.();
    if (!this.#released) this.#context.transport.abandonIfStalled();
    this.#released ??= Promise.all([...this.#channels.values()].map((channel) => channel.release()))
      .then(() => presence.deleteOwnedQueues(connectionId))
      .catch((error) => void identity.report(error));
    return this.#released;
  }
}
