/** The state machine of one MQTT connection: login, commands in order, keep-alive and backpressure (SPEC MT3, MT4, MT14, MT17). */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  generate,
  type IConnectPacket,
  type IPublishPacket,
  type ISubscribePacket,
  type Packet,
} from 'mqtt-packet';
import { ANONYMOUS, ANYONE, type Principal } from '../../core/access/permission.ts';
import { fitsName, permitsTopic } from '../../core/mqtt/topics.ts';
import { quote } from '../../core/quote.ts';
import type { Message } from '../../services/mqtt/messages.ts';
import type { Link } from '../../services/mqtt/outbox.ts';
import type { Session, Sessions } from '../../services/mqtt/sessions.ts';
import type { SharedLog } from '../../services/mqtt/shared-log.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { ERROR_CODES } from '../../wire/error-codes.ts';
import { HANDSHAKE_MS_MAX, type ListenerOptions } from '../shared/listener.ts';
import { encodePublish, messageOf, PacketReader, ProtocolError } from './packets.ts';

const MIB = 1024 * 1024;
/** Reading pauses at this much unprocessed input. It also bounds one batch of publishes. */
const BACKLOG_BYTES_MAX = MIB;
/** The memory of a waiting command besides its bytes. */
const COMMAND_BYTES = 256;
/** Reading also pauses at this much in all connections, except for a little in each, such as pings and PUBACKs. */
const SERVER_BACKLOG = { bytesMax: 8 * MIB, exemptBytes: 4096 };
/** Deliveries pause at this much unsent output, and reading at four times as much. */
const OUTPUT_BYTES_MAX = MIB;
/** How long a peer has to read the last packets. */
const LINGER_MS = 1_000;
const CONNACK = { identifier: 2, unavailable: 3, credentials: 4, forbidden: 5 };
const SUBSCRIPTION_REFUSED = 0x80;

export interface Gateway extends ListenerOptions {
  readonly log: SharedLog;
  /** The unprocessed input of all connections, and those that wait for it to shrink, in order. */
  readonly backlog: { bytes: number; readonly waiting: Set<Connection> };
  /** Resolves with the stream that carries the packets, or with undefined if the socket was closed. */
  open(socket: Socket): Promise<Duplex | undefined>;
  readonly delivered: { add(count: number): void } | undefined;
  /** Logs why the server closed a connection. */
  closed(details: {
    client: string | undefined;
    address: string | undefined;
    reason: string;
  }): void;
}

interface Command {
  readonly packet: Packet;
  readonly bytes: number;
}

/** A client may publish and leave without waiting for its CONNACK. */
const needsNoSession = (packet: Packet) => packet.cmd === 'publish' && packet.qos < 2;

export class Connection implements Link {
  /** Resolves when the socket is closed and the session has been told. */
  readonly ended: Promise<void>;
  principal: Principal = ANONYMOUS;
  isGraceful = false;
  wasRefused = false;
  startedMs = 0;
  readonly #gateway: Gateway;
  readonly #sessions: Sessions;
  readonly #socket: Socket;
  readonly #address: string | undefined;
  readonly #reader = new PacketReader();
  #stream: Duplex | undefined;
  #session: Session | undefined;
  #clientId: string | undefined;
  #commands: Command[] = [];
  #running: Promise<void> | undefined;
  #backlogBytes = 0;
  #output: Buffer[] = [];
  #outputBytes = 0;
  #heardMs = 0;
  #isClosing = false;
  #cancelTimer: () => void;
  #cancelWatch: (() => void) | undefined;

  constructor(socket: Socket, gateway: Gateway, sessions: Sessions) {
    this.#gateway = gateway;
    this.#sessions = sessions;
    this.#socket = socket;
    this.#address = socket.remoteAddress;
    this.#cancelTimer = gateway.components.clock.alarm(HANDSHAKE_MS_MAX, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    const opened = gateway.open(socket).then((stream) => stream && this.#listenTo(stream));
    const closed = new Promise((resolve) => socket.once('close', resolve));
    // A WebSocket may still hold packets when its socket closes.
    this.ended = Promise.all([opened, closed]).then(() => this.#release());
  }

  get isAbandoned(): boolean {
    return !this.#socket.writable || (this.#isClosing && !this.isGraceful);
  }

  get canSend(): boolean {
    return !this.#isClosing && this.#unsentBytes < OUTPUT_BYTES_MAX;
  }

  send(message: Message, packetId: number | undefined, isRepeat: boolean): void {
    this.#gateway.delivered?.add(1);
    this.#write(encodePublish(message, packetId, isRepeat));
  }

  /** Publishes that have arrived are still stored. MQTT 3.1.1 can give a reason only in a CONNACK. */
  close(reason: unknown): void {
    if (this.#isClosing) return;
    const returnCode = this.#report(reason);
    this.wasRefused = this.#session === undefined;
    if (this.wasRefused && returnCode !== undefined)
      this.#write(generate({ cmd: 'connack', returnCode, sessionPresent: false }));
    this.stop();
  }

  /** Closes without a report, after the responses to the commands that have arrived. */
  stop(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#setTimer(LINGER_MS, () => this.#socket.destroy());
    void Promise.resolve(this.#running).then(() => {
      this.#flush();
      if (this.#stream) this.#stream.resume().end();
      else this.#socket.destroy();
    });
  }

  get #unsentBytes(): number {
    return this.#outputBytes + (this.#stream?.writableLength ?? 0);
  }

  /** Resolves when the stream has nothing more to read. */
  #listenTo(stream: Duplex): Promise<unknown> {
    this.#stream = stream;
    stream.on('data', (chunk: Buffer) => this.#read(chunk));
    stream.on('error', () => this.#socket.destroy());
    stream.on('drain', () => {
      this.#regulate();
      this.#ownOutbox?.send();
    });
    stream.resume();
    return new Promise((resolve) => {
      if (stream.destroyed) resolve(undefined);
      stream.once('close', resolve).once('end', () => resolve(this.stop()));
    });
  }

  get #ownOutbox() {
    return this.#session?.outbox.link === this ? this.#session.outbox : undefined;
  }

  #read(chunk: Buffer): void {
    if (this.#isClosing) return;
    this.#heardMs = this.#gateway.components.clock.elapsedMs();
    const { bytes: total, waiting } = this.#gateway.backlog;
    const isExempt = this.#backlogBytes + chunk.length <= SERVER_BACKLOG.exemptBytes;
    if (total >= SERVER_BACKLOG.bytesMax && !isExempt) {
      waiting.add(this);
      return void this.#stream?.pause().unshift(chunk);
    }
    try {
      this.#reader.read(chunk, (packet, bytes) => this.#onPacket(packet, bytes));
    } catch (error) {
      this.close(error);
    }
    this.#regulate();
  }

  /** Acknowledgements and pings overtake the commands that wait for the store. */
  #onPacket(packet: Packet, bytes: number): void {
    if (this.#isClosing) return;
    if (packet.cmd === 'puback') this.#ownOutbox?.acknowledge(packet.messageId ?? 0);
    else if (packet.cmd === 'pingreq' && this.#session) this.#write(generate({ cmd: 'pingresp' }));
    else if (packet.cmd === 'disconnect') {
      this.isGraceful = true;
      this.stop();
    } else {
      this.#commands.push({ packet, bytes: bytes + COMMAND_BYTES });
      this.#addBacklog(bytes + COMMAND_BYTES);
      this.#running ??= this.#run();
    }
  }

  async #run(): Promise<void> {
    // Lets the rest of the chunk join the first batch.
    await undefined;
    while (this.#commands.length > 0) {
      const batch = this.#takeBatch();
      try {
        await this.#execute(batch.map(({ packet }) => packet));
        for (const { bytes } of batch) this.#addBacklog(-bytes);
      } catch (error) {
        this.#commands = [];
        this.#addBacklog(-this.#backlogBytes);
        // A client that has left, as after a QoS 0 publish, can only learn of the failure from the log.
        if (this.#isClosing) this.#report(error);
        else this.close(error);
      }
      this.#regulate();
    }
    this.#running = undefined;
  }

  /** One command, or a run of permitted publishes and releases. */
  #takeBatch(): Command[] {
    let total = 0;
    const end = this.#commands.findIndex(({ packet, bytes }) => {
      total += bytes;
      const isBatched =
        packet.cmd === 'pubrel' ||
        (packet.cmd === 'publish' && permitsTopic(this.principal, 'write', packet.topic));
      return !isBatched || total > BACKLOG_BYTES_MAX;
    });
    return this.#commands.splice(0, end < 0 ? this.#commands.length : Math.max(end, 1));
  }

  async #execute(packets: readonly Packet[]): Promise<void> {
    const [packet] = packets;
    const session = this.#session;
    if (packet?.cmd === 'connect') return await this.#connect(packet);
    if (packet?.cmd === 'publish') this.#authorize(packet.topic);
    if (!session || !packet) return await this.#publish(new Map(), packets.filter(needsNoSession));
    if (packet.cmd === 'pingreq') this.#write(generate({ cmd: 'pingresp' }));
    else if (packet.cmd === 'subscribe') await this.#subscribe(session, packet);
    else if (packet.cmd === 'unsubscribe') {
      await this.#sessions.unsubscribe(session, this, packet.unsubscriptions);
      if (session.link === this) this.#respond('unsuback', packet);
    } else await this.#publish(session.received, packets);
  }

  async #connect(packet: IConnectPacket): Promise<void> {
    const { access, components } = this.#gateway;
    const { username: name = '', password = '', clean: isClean = false, keepalive = 0 } = packet;
    const clientId = packet.clientId || (isClean ? `auto-${components.random.hex128()}` : '');
    if (!fitsName(clientId))
      throw new ProtocolError(
        'the client id must have at most 255 bytes, and a persistent session needs one',
        CONNACK.identifier,
      );
    this.#clientId = clientId;
    this.startedMs = this.#heardMs;
    const isAbandoned = () =>
      this.isAbandoned && !this.#commands.some((next) => needsNoSession(next.packet));
    const login = { name, password: password.toString(), address: this.#address, isAbandoned };
    this.principal = (await access?.authenticator.logIn({ ...login, lane: 'mqtt' })) ?? ANYONE;
    if (packet.will) this.#authorize(packet.will.topic);
    await this.#sessions.connect({
      clientId,
      isClean,
      will: packet.will && messageOf(packet.will),
      link: this,
      accept: (session, sessionPresent) => {
        this.#session = session;
        this.#write(generate({ cmd: 'connack', returnCode: 0, sessionPresent }));
      },
    });
    if (this.#isClosing) return;
    this.#cancelTimer();
    this.#heardMs = components.clock.elapsedMs();
    if (keepalive > 0) this.#watchSilence(keepalive * 1_500);
    this.#cancelWatch = access?.authenticator.watch(this.principal, (reason) => this.close(reason));
  }

  #authorize(topic: string): void {
    if (permitsTopic(this.principal, 'write', topic)) return;
    throw new LogError(`the client lacks a write scope for the topic ${quote(topic)}`, {
      code: 'forbidden',
    });
  }

  async #subscribe(
    session: Session,
    { subscriptions, messageId = 0 }: ISubscribePacket,
  ): Promise<void> {
    const denied = subscriptions.find(({ topic }) => !permitsTopic(this.principal, 'read', topic));
    if (denied)
      this.#audit(403, `the client lacks a read scope for the filter ${quote(denied.topic)}`);
    await this.#sessions.subscribe(session, {
      link: this,
      filters: subscriptions.map(({ topic, qos }) => ({ filter: topic, qos: qos ? 1 : 0 })),
      accept: (qos) => {
        const granted = qos.map((one) => one ?? SUBSCRIPTION_REFUSED);
        this.#write(generate({ cmd: 'suback', messageId, granted }));
      },
    });
  }

  /** Responds once everything is durable, including an earlier copy of a repeated QoS 2 publish. */
  async #publish(received: Session['received'], packets: readonly Packet[]): Promise<void> {
    const stored = Promise.withResolvers<void>();
    const earlier: Promise<void>[] = [];
    const isNew = ({ qos, messageId = 0 }: IPublishPacket) => {
      const first = qos === 2 ? received.get(messageId) : undefined;
      if (first !== undefined) earlier.push(first);
      else if (qos === 2) received.set(messageId, stored.promise);
      return first === undefined;
    };
    const messages: Message[] = [];
    for (const packet of packets) {
      if (packet.cmd === 'pubrel') received.delete(packet.messageId ?? 0);
      else if (packet.cmd === 'publish' && isNew(packet))
        messages.push(messageOf(packet, packet.messageId));
    }
    stored.resolve(
      messages.length > 0 ? this.#gateway.log.publish(messages, this.#clientId) : undefined,
    );
    await stored.promise.catch((error) => {
      for (const [id, first] of received) if (first === stored.promise) received.delete(id);
      throw error;
    });
    await Promise.all(earlier);
    if (this.#session) this.#acknowledge(packets);
  }

  #acknowledge(packets: readonly Packet[]): void {
    for (const packet of packets) {
      if (packet.cmd !== 'publish') this.#respond('pubcomp', packet);
      else if (packet.qos > 0) this.#respond(packet.qos === 1 ? 'puback' : 'pubrec', packet);
    }
  }

  #respond(cmd: 'puback' | 'pubrec' | 'pubcomp' | 'unsuback', { messageId }: Packet): void {
    this.#write(generate({ cmd, messageId } as Packet));
  }

  #write(bytes: Buffer): void {
    if (this.#output.push(bytes) === 1) queueMicrotask(() => this.#flush());
    this.#outputBytes += bytes.length;
  }

  #flush(): void {
    const [output, wasFull] = [this.#output, !this.canSend];
    this.#output = [];
    this.#outputBytes = 0;
    if (output.length === 0 || !this.#stream?.writable) return;
    this.#stream.write(output.length === 1 ? output[0] : Buffer.concat(output));
    // A write that completes at once causes no drain event.
    this.#regulate();
    if (wasFull && this.canSend) this.#ownOutbox?.send();
  }

  #addBacklog(bytes: number): void {
    const { backlog } = this.#gateway;
    this.#backlogBytes += bytes;
    backlog.bytes += bytes;
    if (backlog.bytes >= SERVER_BACKLOG.bytesMax) return;
    for (const next of backlog.waiting) if (backlog.waiting.delete(next)) next.#regulate();
  }

  get #isWaiting(): boolean {
    return this.#backlogBytes >= BACKLOG_BYTES_MAX || this.#gateway.backlog.waiting.has(this);
  }

  #regulate(): void {
    const isFull = this.#isWaiting || this.#unsentBytes >= 4 * OUTPUT_BYTES_MAX;
    if (isFull && !this.#isClosing) this.#stream?.pause();
    else if (this.#stream?.isPaused()) {
      this.#heardMs = this.#gateway.components.clock.elapsedMs();
      this.#stream.resume();
    }
  }

  /** Silence does not count while a slow store pauses reading. */
  #watchSilence(limitMs: number): void {
    const { clock } = this.#gateway.components;
    const silentMs = this.#isWaiting ? 0 : clock.elapsedMs() - this.#heardMs;
    if (silentMs < limitMs) this.#setTimer(limitMs - silentMs, () => this.#watchSilence(limitMs));
    else {
      this.close('the client was silent for 1.5 keep-alive intervals');
      this.#socket.destroy();
    }
  }

  #setTimer(ms: number, ring: () => void): void {
    this.#cancelTimer();
    if (!this.#socket.destroyed) this.#cancelTimer = this.#gateway.components.clock.alarm(ms, ring);
  }

  /** Returns the code for a CONNACK, if one applies. */
  #report(error: unknown): number | undefined {
    const { telemetry, closed } = this.#gateway;
    const client = this.#clientId;
    const status = error instanceof LogError ? ERROR_CODES[error.code].status : undefined;
    const reason = error instanceof Error ? error.message : String(error);
    if (status === 401 || status === 403 || status === 429) {
      this.#audit(status, reason);
      return status === 401 ? CONNACK.credentials : CONNACK.forbidden;
    }
    if (typeof error === 'string' || error instanceof ProtocolError || (status ?? 500) < 500)
      closed({ client, address: this.#address, reason });
    else telemetry.error('mqtt_failed', { client, error });
    if (error instanceof ProtocolError) return error.returnCode;
    return CONNACK.unavailable;
  }

  #audit(status: number, reason: string): void {
    const subject = this.principal.kind === 'token' ? this.principal.subject : null;
    const details = { subject, client: this.#clientId, address: this.#address, status, reason };
    this.#gateway.access?.audit('access_denied', { protocol: 'mqtt', ...details });
  }

  async #release(): Promise<void> {
    this.#isClosing = true;
    this.#cancelTimer();
    await this.#running;
    this.#cancelWatch?.();
    if (this.#session)
      await this.#sessions.disconnect(this.#session, this).catch((error) => this.#report(error));
  }
}
