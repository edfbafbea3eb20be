/** The state machine of one MQTT connection: login, commands in order, keep-alive and the end (SPEC MT14, MT17, MT23). */

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  generate,
  type IConnectPacket,
  type IDisconnectPacket,
  type ISubscribePacket,
  type IUnsubscribePacket,
  type Packet,
} from 'mqtt-packet';
import { ANONYMOUS, ANYONE, type Principal } from '../../core/access/permission.ts';
import type { Qos } from '../../core/mqtt/client-record.ts';
import { fitsName } from '../../core/mqtt/topics.ts';
import type { Delivery } from '../../services/mqtt/outbox.ts';
import type { Session } from '../../services/mqtt/owned-sessions.ts';
import type { Sessions } from '../../services/mqtt/sessions.ts';
import { HANDSHAKE_MS_MAX, type ListenerOptions } from '../sockets/listener.ts';
import {
  type Client,
  type PublishDependencies,
  Publishes,
  subscribe,
  unsubscribe,
} from './commands.ts';
import { encodePublish3, encodePublish5, messageOf, sendable } from './message-mapping.ts';
import { PACKET_BYTES_MAX } from './packets.ts';
import { FAILURE, ProtocolError, REASON, RETURN_CODES, type Reason, reasonOf } from './reasons.ts';
import { BACKLOG_BYTES_MAX, type InputBudget, Transport } from './transport.ts';
import { refusalOf } from './websocket.ts';

/** The memory of a waiting command besides its bytes. */
const COMMAND_BYTES = 256;
/** How long a peer has to read the last packets. */
const LINGER_MS = 1_000;

export interface Gateway extends ListenerOptions, PublishDependencies {
  readonly expiryMs: number;
  readonly budget: InputBudget;
  /** Resolves with the stream that carries the packets, or with undefined if the socket was closed. */
  open(socket: Socket): Promise<Duplex | undefined>;
  readonly delivered: { add(count: number): void } | undefined;
  /** Logs at a bounded rate. */
  warn(event: string, details: Record<string, string | undefined>): void;
}

interface Command {
  readonly packet: Packet;
  readonly bytes: number;
  /** 1 for a publish that waits only for the store, and so not behind thousands of logins. */
  readonly count: number;
}

/** A client may publish and leave without waiting for its CONNACK. */
const needsNoSession = (packet: Packet) => packet.cmd === 'publish' && packet.qos < 2;
const kindOf = ({ packet: { cmd } }: Command) => (cmd === 'pubrel' ? 'publish' : cmd);

export class Connection implements Client {
  /** Resolves when the socket is closed and the session has been told. */
  readonly ended: Promise<void>;
  readonly sessions: Sessions;
  id: string | undefined;
  identity = '';
  expiryMs: number | undefined;
  receiveMax: number | undefined;
  isBridge = false;
  principal: Principal = ANONYMOUS;
  isGraceful = false;
  wasRefused = false;
  startedMs = 0;
  readonly #gateway: Gateway;
  readonly #socket: Socket;
  readonly #address: string | undefined;
  readonly #transport: Transport;
  #asked: IConnectPacket['properties'];
  #session: Session | undefined;
  #commands: Command[] = [];
  #running: Promise<void> | undefined;
  #cancelTimer: () => void;
  #cancelWatch: (() => void) | undefined;

  constructor(socket: Socket, gateway: Gateway, sessions: Sessions) {
    this.#gateway = gateway;
    this.sessions = sessions;
    this.#socket = socket;
    this.#address = socket.remoteAddress;
    this.#transport = new Transport(this, gateway.budget, gateway.components.clock);
    this.#cancelTimer = gateway.components.clock.alarm(HANDSHAKE_MS_MAX, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    const opened = gateway.open(socket).then((stream) => stream && this.#listenTo(stream));
    const closed = new Promise((resolve) => socket.once('close', resolve));
    // A WebSocket may still hold packets when its socket closes.
    this.ended = Promise.all([opened, closed]).then(() => this.#release());
  }

  get isAbandoned(): boolean {
    return !this.#socket.writable || (this.#transport.isClosing && !this.isGraceful);
  }

  get canSend(): boolean {
    return this.#transport.canSend;
  }

  get version(): number {
    return this.#transport.reader.version;
  }

  send(message: Delivery, packetId: number | undefined, isRepeat: boolean): boolean {
    const bytes = (this.version === 5 ? encodePublish5 : encodePublish3)(
      message,
      packetId,
      isRepeat,
    );
    if (!bytes || !this.#fits(bytes)) return false;
    this.#gateway.delivered?.add(1);
    this.#transport.write(bytes);
    return true;
  }

  exceedsPacketSize(message: Delivery, qos: Qos): boolean {
    if (this.#asked?.maximumPacketSize === undefined) return false;
    const bytes = encodePublish5(message, qos || undefined, false);
    return bytes !== undefined && !this.#fits(bytes);
  }

  /** The reason is left out if the client does not want it, or has no room for it. */
  respond(packet: Packet, reason?: string): void {
    const options = { protocolVersion: this.version };
    const isWanted =
      this.#asked?.requestProblemInformation !== false || packet.messageId === undefined;
    const full =
      reason &&
      isWanted &&
      generate({ ...packet, properties: { reasonString: sendable(reason) } } as Packet, options);
    this.#transport.write(full && this.#fits(full) ? full : generate(packet, options));
  }

  #fits({ length }: Buffer): boolean {
    return length <= (this.#asked?.maximumPacketSize ?? length);
  }

  drain(): void {
    this.#ownOutbox?.send();
  }

  /** Publishes that have arrived are still stored. MQTT 3 can give a reason only in a CONNACK. */
  close(error: unknown): void {
    if (this.#transport.isClosing) return;
    const reason = this.#reportEnd(error);
    const returnCode = RETURN_CODES.get(reason.code);
    this.wasRefused = this.#session === undefined;
    const connack = { cmd: 'connack', sessionPresent: false } as const;
    // Clients that fall back to 3.1.1 look for its refusal of the version.
    if (this.wasRefused && this.version === 5 && reason.code !== REASON.version)
      this.respond({ ...connack, reasonCode: reason.code }, reason.text);
    else if (this.wasRefused && returnCode)
      this.#transport.write(generate({ ...connack, returnCode }));
    this.stop(reason);
  }

  /** Closes without a report, after the responses to the commands that have arrived. */
  stop(reason?: Reason): void {
    if (this.#transport.isClosing) return;
    const transport = this.#transport;
    transport.stopReading();
    this.#setTimer(LINGER_MS, () => this.#socket.destroy());
    void Promise.resolve(this.#running).then(() => {
      if (reason && this.#session && this.version === 5)
        this.respond({ cmd: 'disconnect', reasonCode: reason.code }, reason.text);
      transport.flush();
      transport.stream?.resume().end();
      if (!transport.stream || reason?.code === REASON.silence) this.#socket.destroy();
    });
  }

  /** Resolves when the stream has nothing more to read. */
  #listenTo(stream: Duplex): Promise<unknown> {
    stream.on('error', (error) => {
      const refusal = refusalOf(error);
      if (refusal) this.#reportEnd(refusal);
      this.#socket.destroy();
    });
    this.#transport.open(stream);
    return new Promise((resolve) => {
      if (stream.destroyed) resolve(undefined);
      stream.once('close', resolve).once('end', () => resolve(this.stop()));
    });
  }

  get #ownOutbox() {
    return this.#session?.outbox.link === this ? this.#session.outbox : undefined;
  }

  /** Acknowledgements and pings overtake the commands that wait for the store. */
  receive(packet: Packet, bytes: number): void {
    if (this.#transport.isClosing) return;
    if (packet.cmd === 'connect' && this.version === 5) {
      this.#asked = packet.properties;
      this.receiveMax = this.#asked?.receiveMaximum;
      this.expiryMs = (this.#asked?.sessionExpiryInterval ?? 0) * 1_000;
    }
    if (packet.cmd === 'puback') this.#ownOutbox?.acknowledge(packet.messageId ?? 0);
    else if (packet.cmd === 'pingreq' && this.#session) this.respond({ cmd: 'pingresp' });
    else if (packet.cmd === 'disconnect') this.#leave(packet);
    else this.#enqueue(packet, bytes + COMMAND_BYTES);
  }

  #enqueue(packet: Packet, bytes: number): void {
    const count = packet.cmd === 'publish' && this.#session ? 1 : 0;
    this.#commands.push({ packet, bytes, count });
    this.#transport.addBacklog(bytes, count);
    this.#running ??= this.#run();
  }

  /** Any reason but a normal disconnection keeps the will. */
  #leave({ reasonCode, properties }: IDisconnectPacket): void {
    const seconds = properties?.sessionExpiryInterval;
    if (seconds && this.expiryMs === 0)
      throw new ProtocolError('DISCONNECT cannot set a session expiry after a CONNECT without one');
    if (seconds !== undefined) this.expiryMs = seconds * 1_000;
    this.isGraceful = !reasonCode;
    this.stop();
  }

  async #run(): Promise<void> {
    // Lets the rest of the chunk join the first batch.
    await undefined;
    while (this.#commands.length > 0) {
      let batch = this.#takeBatch();
      try {
        await this.#execute(batch.map(({ packet }) => packet));
      } catch (error) {
        batch = batch.concat(this.#commands.splice(0));
        // A client that has left, as after a QoS 0 publish, can only learn of the failure from the log.
        if (this.#transport.isClosing) this.#reportEnd(error);
        else this.close(error);
      }
      for (const { bytes, count } of batch) this.#transport.addBacklog(-bytes, -count);
      this.#transport.regulate();
    }
    this.#running = undefined;
  }

  /** A run of commands of one kind, which share their writes. */
  #takeBatch(): Command[] {
    const kind = kindOf(this.#commands[0] as Command);
    let total = 0;
    const end = this.#commands.findIndex((command) => {
      total += command.bytes;
      return kindOf(command) !== kind || total > BACKLOG_BYTES_MAX;
    });
    return this.#commands.splice(0, end < 0 ? this.#commands.length : Math.max(end, 1));
  }

  async #execute(packets: readonly Packet[]): Promise<void> {
    const [packet] = packets as [Packet];
    const session = this.#session;
    if (packet.cmd === 'connect') await this.#connect(packet);
    else if (!session)
      await new Publishes(this.#gateway, this, session).run(packets.filter(needsNoSession));
    else if (packet.cmd === 'pingreq') for (const _ of packets) this.respond({ cmd: 'pingresp' });
    else if (packet.cmd === 'subscribe')
      await subscribe(this, session, packets as ISubscribePacket[]);
    else if (packet.cmd === 'unsubscribe')
      await unsubscribe(this, session, packets as IUnsubscribePacket[]);
    else await new Publishes(this.#gateway, this, session).run(packets);
  }

  async #connect(packet: IConnectPacket): Promise<void> {
    const { access, components } = this.#gateway;
    const { username: name = '', password = '', clean: isClean = false, keepalive = 0 } = packet;
    const clientId =
      packet.clientId ||
      (isClean || this.version === 5 ? `auto-${components.random.hex128()}` : '');
    if (!fitsName(clientId))
      throw new ProtocolError(
        'the client id must have at most 255 bytes, and a persistent session needs one',
        REASON.identifier,
      );
    this.id = clientId;
    this.identity = packet.clientId || `${name} ${this.#address}`;
    this.startedMs = this.#transport.heardMs;
    const isAbandoned = () =>
      this.isAbandoned && !this.#commands.some((next) => needsNoSession(next.packet));
    const login = { name, password: password.toString(), address: this.#address, isAbandoned };
    this.principal = (await access?.authenticator.logIn({ ...login, lane: 'mqtt' })) ?? ANYONE;
    this.#transport.source = `${this.#subject} ${this.#address}`;
    this.isBridge = 'bridgeMode' in packet;
    await this.sessions.connect({
      clientId,
      isClean,
      will: packet.will && messageOf(packet.will, this.principal),
      willDelayMs: (packet.will?.properties?.willDelayInterval ?? 0) * 1_000,
      link: this,
      accept: (session, isResumed) => this.#accept(packet, session, isResumed),
    });
    if (this.#transport.isClosing) return;
    this.#cancelTimer();
    this.#transport.heardMs = components.clock.elapsedMs();
    if (keepalive > 0) this.#watchSilence(keepalive * 1_500);
    this.#cancelWatch = access?.authenticator.watch(this.principal, (reason) =>
      this.close(new ProtocolError(reason, REASON.forbidden)),
    );
  }

  /** QoS 2 publishes are accepted, so no maximum QoS is declared. */
  #accept({ clientId }: IConnectPacket, session: Session, isResumed: boolean): void {
    this.#session = session;
    const expiryMsMax = session.record.is_persistent ? this.#gateway.expiryMs : 0;
    const properties = {
      maximumPacketSize: PACKET_BYTES_MAX,
      sharedSubscriptionAvailable: true,
      topicAliasMaximum: 0,
      ...(!clientId && { assignedClientIdentifier: session.id }),
      ...((this.expiryMs ?? 0) > expiryMsMax && {
        sessionExpiryInterval: Math.floor(expiryMsMax / 1_000),
      }),
    };
    this.respond({
      cmd: 'connack',
      returnCode: 0,
      reasonCode: 0,
      sessionPresent: isResumed && this.version > 3,
      properties,
    });
  }

  /** Silence does not count while a slow store pauses reading. */
  #watchSilence(limitMs: number): void {
    const { clock } = this.#gateway.components;
    const silentMs = this.#transport.isWaiting ? 0 : clock.elapsedMs() - this.#transport.heardMs;
    if (silentMs < limitMs) this.#setTimer(limitMs - silentMs, () => this.#watchSilence(limitMs));
    else
      this.close(
        new ProtocolError('the client was silent for 1.5 keep-alive intervals', REASON.silence),
      );
  }

  #setTimer(ms: number, ring: () => void): void {
    this.#cancelTimer();
    if (!this.#socket.destroyed) this.#cancelTimer = this.#gateway.components.clock.alarm(ms, ring);
  }

  #reportEnd(error: unknown): Reason {
    const reason = reasonOf(error);
    if (reason === FAILURE)
      this.#gateway.telemetry.error('mqtt_failed', { client: this.id, error });
    else this.report('mqtt_connection_closed', reason);
    return reason;
  }

  get #subject(): string | null {
    return this.principal.kind === 'token' ? this.principal.subject : null;
  }

  report(event: string, { text: reason, denial: status }: Reason, topic?: string): void {
    const details = { client: this.id, address: this.#address, reason, ...(topic && { topic }) };
    const subject = this.#subject;
    if (status)
      this.#gateway.access?.audit('access_denied', {
        protocol: 'mqtt',
        subject,
        status,
        ...details,
      });
    else this.#gateway.warn(event, details);
  }

  async #release(): Promise<void> {
    this.#transport.stopReading();
    this.#cancelTimer();
    await this.#running;
    this.#cancelWatch?.();
    if (this.#session)
      await this.sessions.disconnect(this.#session, this).catch((error) => this.#reportEnd(error));
  }
}
