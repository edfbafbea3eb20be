/** One connection: dispatches its commands, reports their errors, and closes in order (SPEC RS2-RS4, RS14). */
import type { Socket } from 'node:net';
import { type Principal, permits } from '../../core/access/permission.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { HANDSHAKE_MS_MAX } from '../sockets/listener.ts';
import { failureAdvice, Login } from '../sockets/login.ts';
import { FieldReader, type WriteFields } from './codec/frames.ts';
import {
  CODE,
  COMMANDS,
  type Command,
  clientError,
  highestVersion,
  KEY,
  RESPONSE,
  StreamError,
} from './codec/protocol.ts';
import type { ConnectionContext, Gateway, Request } from './context.ts';
import { advertisedAddress, Handshake } from './handshake.ts';
import { queryOffset, resolveOffsetSpec, storeOffset, streamStats } from './positions.ts';
import { Publishers } from './publishers.ts';
import { Subscriptions } from './subscriptions.ts';
import { TOPOLOGY_COMMANDS } from './topology.ts';
import { Transport } from './transport.ts';

/** A failure of one of these closes the connection. */
const OPENING: readonly Command[] = ['peerProperties', 'saslHandshake', 'saslAuthenticate', 'open'];
const BEFORE_OPEN: readonly Command[] = [...OPENING, 'tune', 'heartbeat', 'close'];
/** A failed response still has its fields, as this many zeros. */
const EMPTY_FIELD_BYTES: Partial<Record<Command, number>> = {
  open: 4,
  queryPublisherSequence: 8,
  queryOffset: 8,
  route: 4,
  partitions: 4,
  streamStats: 4,
  resolveOffsetSpec: 10,
};
const DENIALS: readonly number[] = [CODE.accessRefused, CODE.loginFailed, CODE.userChanged];
const BAD_FRAMES: readonly number[] = [CODE.unknownFrame, CODE.frameTooLarge];
/** The memory of a waiting request, beyond its frame. */
const REQUEST_BYTES = 1_024;
/** Bounds the warnings that one connection can cause. */
const WARNINGS_MAX = 16;

type Handler = (request: Request) => Promise<void> | void;

export class Connection {
  /** Resolves when the socket is closed and all resources are released. */
  readonly ended: Promise<void>;
  readonly #context: ConnectionContext;
  readonly #handshake: Handshake;
  readonly #publishers: Publishers;
  readonly #subscriptions: Subscriptions;
  readonly #handlers: Partial<Record<Command, Handler>>;
  readonly #logged = new Set<string>();
  #lastRequest = Promise.resolve();
  #released: Promise<void> | undefined;
  #hasFailed = false;
  #cancelDeadline: (() => void) | undefined;

  constructor(socket: Socket, gateway: Gateway) {
    const { clock } = gateway.components;
    const transport = new Transport(
      socket,
      { clock, inputBudget: gateway.inputBudget },
      {
        frame: (frame) => this.#onFrame(frame),
        error: (error) => this.fail(error),
      },
    );
    const login = new Login('stream', gateway.access, socket.remoteAddress);
    const context: ConnectionContext = {
      ...gateway,
      components: { ...gateway.components, caller: login.caller },
      transport,
      login,
      address: advertisedAddress(socket, gateway),
      report: (error, operation) => this.#report(error, operation),
      reportOnce: (error, operation) => this.#reportOnce(error, operation),
      fail: (error, operation) => this.fail(error, operation),
      dropStream: (stream) => this.#dropStream(stream),
    };
    this.#context = context;
    this.#handshake = new Handshake(context);
    this.#publishers = new Publishers(context);
    this.#subscriptions = new Subscriptions(context);
    this.#handlers = this.#createHandlers();
    gateway.deletionListeners.add(context.dropStream);
    this.#cancelDeadline = clock.alarm(HANDSHAKE_MS_MAX, () => socket.destroy());
    this.ended = transport.closed.then(() => this.#release());
  }

  /** The server closed the connection before it was open. */
  get wasRefused(): boolean {
    return this.#hasFailed && !this.#handshake.isOpen;
  }

  get principal(): Principal {
    return this.#context.login.principal;
  }

  /**
   * Only a client that broke the protocol gets a Close. Java takes one as final and JavaScript throws on it, whereas
   * every client can recover from a socket that ends.
   */
  fail(error: unknown, operation?: Command): void {
    const { code, message } = this.#report(error, operation);
    const isViolation = this.#handshake.isOpen
      ? BAD_FRAMES.includes(code)
      : code !== CODE.notAvailable;
    this.#closeWith(() => {
      if (!isViolation) return;
      this.#context.transport.send(KEY.close, (fields) =>
        fields.uint(4, 0).uint(2, code).text(message),
      );
    });
  }

  #closeWith(farewell?: () => void): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    void this.#release().then(() => {
      farewell?.();
      this.#context.transport.end();
    });
  }

  #createHandlers(): Partial<Record<Command, Handler>> {
    const context = this.#context;
    const handshake = this.#handshake;
    const topology = Object.entries(TOPOLOGY_COMMANDS).map(([name, run]): [string, Handler] => [
      name,
      (request) => run(context, request),
    ]);
    return {
      ...Object.fromEntries(topology),
      peerProperties: (request) => handshake.peerProperties(request),
      saslHandshake: (request) => handshake.saslHandshake(request),
      saslAuthenticate: (request) =>
        handshake.saslAuthenticate(request).then(() => this.#watchAccess()),
      open: (request) => {
        handshake.open(request);
        this.#watchAccess();
      },
      exchangeCommandVersions: (request) => handshake.exchangeCommandVersions(request),
      declarePublisher: (request) => this.#publishers.declare(request),
      deletePublisher: (request) => this.#publishers.delete(request),
      queryPublisherSequence: (request) => this.#publishers.querySequence(request),
      subscribe: (request) => this.#subscriptions.subscribe(request, handshake.deliverVersion),
      unsubscribe: (request) => this.#subscriptions.unsubscribe(request),
      queryOffset: (request) => queryOffset(context, request),
      streamStats: (request) => streamStats(context, request),
      resolveOffsetSpec: (request) => resolveOffsetSpec(context, request),
      close: ({ reply }) =>
        void this.#release().then(() => {
          reply();
          // The report of a failed commit ends the socket itself.
          if (!this.#hasFailed) context.transport.end();
        }),
    };
  }

  /** Only requests wait for each other. A client may need a response before it answers the server. */
  #onFrame(frame: Buffer): void {
    const fields = new FieldReader(frame);
    const key = fields.uint(2);
    const version = fields.uint(2);
    const command = COMMANDS.get(key & ~RESPONSE);
    const isResponse = key >= RESPONSE;
    if (command === undefined || version < 1 || version > highestVersion(key))
      throw unknownFrame(key, version);
    if (!this.#handshake.isOpen && !BEFORE_OPEN.includes(command))
      throw new StreamError('accessRefused', `${command} needs an open connection`);
    const handler = this.#handlers[command];
    if (command === 'tune') this.#handshake.tune(fields);
    else if (command === 'consumerUpdate' && isResponse) this.#subscriptions.onUpdateReply(fields);
    else if (isResponse) throw unknownFrame(key, version);
    else if (command === 'publish') this.#publishers.publish(frame.subarray(4), version);
    else if (command === 'credit') this.#subscriptions.credit(fields);
    else if (command === 'storeOffset') storeOffset(this.#context, fields);
    else if (handler) this.#enqueue(command, fields, handler);
    else if (command !== 'heartbeat') throw unknownFrame(key, version);
  }

  #enqueue(command: Command, fields: FieldReader, handler: Handler): void {
    const { transport, takeTurn } = this.#context;
    const correlationId = fields.uint(4);
    const bytes = fields.remaining + REQUEST_BYTES;
    const respond = (code: number, write?: WriteFields) =>
      transport.send(KEY[command] | RESPONSE, (response) => {
        response.uint(4, correlationId);
        if (command !== 'metadata') response.uint(2, code);
        write?.(response);
      });
    transport.addBacklog(bytes);
    this.#lastRequest = this.#lastRequest.then(async () => {
      // The embedded store serves reads without yielding, so pipelined requests would starve other connections.
      await takeTurn();
      await transport.readyToRespond();
      try {
        if (!this.#released) await handler({ fields, reply: (write) => respond(CODE.ok, write) });
      } catch (error) {
        if (clientError(error)?.code === CODE.unknownFrame) return this.fail(error, command);
        const zeros = Buffer.alloc(EMPTY_FIELD_BYTES[command] ?? 0);
        respond(this.#report(error, command).code, (response) => response.bytes(zeros));
        if (OPENING.includes(command)) this.#closeWith();
      } finally {
        transport.addBacklog(-bytes);
      }
    });
  }

  /** Responses have no text, so the log has the reason for a refusal. */
  #report(error: unknown, operation?: Command): StreamError {
    const { login, telemetry } = this.#context;
    const refusal = clientError(error);
    if (refusal === undefined) {
      telemetry.error('stream_failed', { operation, error });
      return new StreamError('internal', failureAdvice(error));
    }
    const { code, message: reason } = refusal;
    if (DENIALS.includes(code)) login.audit('access_denied', { operation, status: 403, reason });
    else if (code === CODE.preconditionFailed && this.#isNews(reason))
      telemetry.warn('stream_request_refused', { operation, reason });
    return refusal;
  }

  #reportOnce(error: unknown, operation: Command): StreamError {
    const refusal = clientError(error);
    if (refusal?.code === CODE.accessRefused && !this.#isNews(refusal.message)) return refusal;
    return this.#report(error, operation);
  }

  #isNews(reason: string): boolean {
    if (this.#logged.has(reason) || this.#logged.size === WARNINGS_MAX) return false;
    this.#logged.add(reason);
    return true;
  }

  /** Also ends what a renewed secret no longer permits. */
  #watchAccess(): void {
    if (this.#released || !this.#handshake.isOpen) return;
    const { principal } = this;
    for (const stream of this.#publishers.streams)
      if (!permits(principal, 'write', stream)) this.#dropStream(stream);
    for (const stream of this.#subscriptions.streams)
      if (!permits(principal, 'read', stream)) this.#dropStream(stream);
    this.#cancelDeadline?.();
    this.#cancelDeadline = this.#context.access?.authenticator.watch(principal, (reason) =>
      this.fail(new StreamError('accessRefused', reason)),
    );
  }

  #dropStream(stream: StreamName): void {
    if (!this.#publishers.streams.has(stream) && !this.#subscriptions.streams.has(stream)) return;
    this.#publishers.drop(stream);
    this.#subscriptions.drop(stream);
    this.#context.transport.send(KEY.metadataUpdate, (fields) =>
      fields.uint(2, CODE.notAvailable).text(stream),
    );
  }

  /** Stops deliveries at once, and finishes the accepted publishes and offsets. */
  #release(): Promise<void> {
    const { transport, offsets, deletionListeners, dropStream } = this.#context;
    this.#cancelDeadline?.();
    transport.stopReading();
    deletionListeners.delete(dropStream);
    this.#subscriptions.silence();
    this.#released ??= this.#lastRequest.then(async () => {
      await Promise.all([
        this.#publishers.flush(),
        offsets.flush(({ writer }) => writer === this.#context),
      ]);
      await this.#subscriptions.release();
    });
    return this.#released;
  }
}

function unknownFrame(key: number, version: number): StreamError {
  return new StreamError('unknownFrame', `unknown command ${key} of version ${version}`);
}
