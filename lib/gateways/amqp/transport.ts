/** The socket of one connection: framing, write batching, heartbeats and backpressure (SPEC AM1, AM16). */
import type { Socket } from 'node:net';
import type { Clock } from '../../ports/clock.ts';
import type { Turn, UploadTurns } from '../shared/upload-turns.ts';
import { NO_BYTES } from '../shared/writer.ts';
import { AmqpError } from './codec/amqp-error.ts';
import {
  type Content,
  FRAME,
  type Frame,
  FrameReader,
  FrameWriter,
  PROTOCOL_HEADER,
} from './codec/frames.ts';
import type { OutgoingMethod } from './codec/methods.ts';

const MIB = 1024 * 1024;
/** Reading pauses at this much unprocessed input. */
const BACKLOG_BYTES_MAX = 8 * MIB;
/** Incomplete messages and open transactions need more input to finish, so pausing cannot bound them. */
const INCOMPLETE_BYTES_MAX = 16 * MIB;
/** For a connection that is uploading large messages, which clients interleave on several channels. */
const LARGE_INCOMPLETE_BYTES_MAX = 68 * MIB;
/** While others wait for a turn, an upload must send at least 1 MiB in this time. */
const UPLOAD_CHECK_MS = 20_000;
/** Deliveries pause at this much unsent output. */
const DELIVERY_BYTES_MAX = MIB;
/** Reading pauses much later, because a blocking client may publish without reading its deliveries. */
const OUTPUT_BYTES_MAX = 8 * MIB;
const WRITE_BYTES = 64 * 1024;
/** How long a peer has to complete a close. */
const LINGER_MS = 1_000;

export interface TransportEvents {
  start(): void;
  frame(frame: Frame): void;
  error(error: unknown): void;
  drain(): void;
}

interface Shared {
  readonly clock: Clock;
  readonly uploads: UploadTurns;
}

export class Transport {
  readonly closed: Promise<void>;
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #events: TransportEvents;
  readonly #uploads: UploadTurns;
  /** In order of arrival. */
  readonly #turns = new Map<Turn, () => void>();
  readonly #input = new FrameReader();
  readonly #output = new FrameWriter();
  #header = NO_BYTES;
  #isUnreadable = false;
  #backlog = 0;
  #incomplete = 0;
  #silentTicks = 0;
  #cancelTimer = () => {};
  #drained: PromiseWithResolvers<void> | undefined;

  constructor(socket: Socket, { clock, uploads }: Shared, events: TransportEvents) {
    this.#uploads = uploads;
    this.#socket = socket;
    this.#clock = clock;
    this.#events = events;
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    socket.on('error', () => socket.destroy());
    socket.on('drain', () => this.#onDrain());
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        this.#cancelTimer();
        this.#drained?.resolve();
        for (const turn of this.#turns.keys()) this.#endTurn(turn);
        resolve();
      });
    });
  }

  get isOpen(): boolean {
    return this.#socket.writable;
  }

  get canDeliver(): boolean {
    return this.#socket.writable && this.#socket.writableLength < DELIVERY_BYTES_MAX;
  }

  /** Resolves when the socket has capacity or is closed. */
  async drained(): Promise<void> {
    if (this.canDeliver || !this.#socket.writable) return;
    this.#drained ??= Promise.withResolvers();
    await this.#drained.promise;
  }

  send(channel: number, method: OutgoingMethod, content?: Content): void {
    if (this.#output.length === 0) queueMicrotask(() => this.#flush());
    if (this.#output.method(channel, method, content).length >= WRITE_BYTES) this.#flush();
  }

  /** A negative number releases bytes. */
  addBacklog(bytes: number): void {
    this.#backlog += bytes;
    this.#regulate();
  }

  /** A negative number releases bytes. */
  addIncomplete(bytes: number): void {
    this.#incomplete += bytes;
    const limit = this.#turns.size > 0 ? LARGE_INCOMPLETE_BYTES_MAX : INCOMPLETE_BYTES_MAX;
    if (bytes > 0 && this.#incomplete > limit) {
      throw new AmqpError(
        'RESOURCE_ERROR',
        `incomplete messages and open transactions exceed ${limit / MIB} MiB`,
      );
    }
  }

  /** Pauses reading until the connection may upload a large message. Returns the function that releases it. */
  admitLarge(isTransactional: boolean): () => void {
    // A turn whose messages need more input must not wait for another.
    const current =
      isTransactional || this.#incomplete > 0 ? [...this.#turns.keys()].at(-1) : undefined;
    const turn = current ?? this.#uploads.take(() => this.#regulate());
    if (turn !== current) this.#watchUpload(turn, 0);
    turn.messages++;
    this.#regulate();
    return () => {
      if (--turn.messages === 0) this.#endTurn(turn);
    };
  }

  #endTurn(turn: Turn): void {
    this.#turns.get(turn)?.();
    this.#turns.delete(turn);
    turn.end();
    this.#regulate();
  }

  /** `bytesMin` is the input that the socket must have read by the next check. */
  #watchUpload(turn: Turn, bytesMin: number): void {
    const check = () => {
      const { bytesRead } = this.#socket;
      const isUploading = turn.isGranted && !this.#isInputHeld;
      if (isUploading && bytesRead < bytesMin && this.#incomplete > 0 && this.#uploads.hasWaiting)
        this.#events.error(
          new AmqpError(
            'RESOURCE_ERROR',
            'a large message or its transaction stalled while others were waiting',
          ),
        );
      else this.#watchUpload(turn, isUploading ? bytesRead + MIB : 0);
    };
    this.#turns.set(turn, this.#clock.alarm(UPLOAD_CHECK_MS, check));
  }

  /** The server, not the client, keeps the socket from being read. */
  get #isInputHeld(): boolean {
    if (this.#backlog >= BACKLOG_BYTES_MAX) return true;
    return this.#turns.size > 0 && this.#turns.keys().some(({ isGranted }) => !isGranted);
  }

  tune(frameMax: number, heartbeatSeconds: number): void {
    this.#output.frameMax = frameMax;
    if (heartbeatSeconds > 0) this.#tickEvery(heartbeatSeconds * 500);
  }

  /** Drops a peer that does not read, because commands waiting for its socket would block the close. */
  abandonIfStalled(): void {
    this.#setTimer(LINGER_MS, () =>
      this.canDeliver ? this.abandonIfStalled() : this.#socket.destroy(),
    );
  }

  /** Destroys the socket unless the peer closes it soon. */
  linger(): void {
    this.#setTimer(LINGER_MS, () => this.#socket.destroy());
  }

  end(): void {
    this.#flush();
    this.#isUnreadable = true;
    this.#socket.end();
    this.linger();
  }

  #setTimer(ms: number, ring: () => void): void {
    this.#cancelTimer();
    if (!this.#socket.destroyed) this.#cancelTimer = this.#clock.alarm(ms, ring);
  }

  /** A tick is half a heartbeat period. Silence does not count while a slow store pauses reading. */
  #tickEvery(ms: number): void {
    this.#setTimer(ms, () => {
      if (this.#socket.isPaused() && this.canDeliver) this.#silentTicks = 0;
      if (++this.#silentTicks > 4) this.#socket.destroy();
      this.#output.frame(FRAME.heartbeat, 0, () => {});
      this.#flush();
      this.#tickEvery(ms);
    });
  }

  #read(chunk: Buffer): void {
    if (this.#isUnreadable) return;
    this.#silentTicks = 0;
    try {
      this.#input.read(this.#skipHeader(chunk), this.#events.frame);
    } catch (error) {
      this.#isUnreadable = true;
      this.#events.error(error);
    }
  }

  #skipHeader(chunk: Buffer): Buffer {
    const missing = PROTOCOL_HEADER.length - this.#header.length;
    if (missing === 0) return chunk;
    this.#header = Buffer.concat([this.#header, chunk.subarray(0, missing)]);
    if (this.#header.equals(PROTOCOL_HEADER)) {
      this.#events.start();
      return chunk.subarray(missing);
    }
    if (chunk.length >= missing) {
      this.#output.bytes(PROTOCOL_HEADER);
      this.end();
    }
    return NO_BYTES;
  }

  #flush(): void {
    const bytes = this.#output.take();
    if (bytes.length > 0 && this.#socket.writable) this.#socket.write(bytes);
    this.#regulate();
  }

  #onDrain(): void {
    this.#drained?.resolve();
    this.#drained = undefined;
    this.#regulate();
    this.#events.drain();
  }

  #regulate(): void {
    if (this.#isInputHeld || this.#socket.writableLength >= OUTPUT_BYTES_MAX) this.#socket.pause();
    else if (this.#socket.isPaused()) this.#socket.resume();
  }
}
