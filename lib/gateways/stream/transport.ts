/** The socket of one connection: framing, heartbeats and backpressure (SPEC RS3, RS4). */
import type { Socket } from 'node:net';
import type { Clock } from '../../ports/clock.ts';
import { encodeFrame, FrameSplitter, type WriteFields } from './codec/frames.ts';
import { KEY } from './codec/protocol.ts';

const MIB = 1024 * 1024;
const HANDSHAKE_FRAME_BYTES_MAX = 64 * 1024;
/** Clients exceed the size that they negotiate. */
const FRAME_BYTES_MAX = 4 * MIB;
/** Deliveries and responses wait at this much unsent output. */
const DELIVERY_BYTES_MAX = MIB;
/** Reading pauses much later, because a blocking client may publish without reading its deliveries. */
const OUTPUT_BYTES_MAX = 8 * MIB;
/** How long a peer has to complete a close. */
const LINGER_MS = 1_000;

export interface TransportEvents {
  frame(frame: Buffer): void;
  error(error: unknown): void;
}

export class Transport {
  readonly closed: Promise<void>;
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #events: TransportEvents;
  readonly #input = new FrameSplitter(HANDSHAKE_FRAME_BYTES_MAX);
  #isUnreadable = false;
  #backlog = 0;
  #silentTicks = 0;
  #cancelTimer = () => {};
  #drained: PromiseWithResolvers<void> | undefined;

  constructor(socket: Socket, clock: Clock, events: TransportEvents) {
    this.#socket = socket;
    this.#clock = clock;
    this.#events = events;
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    socket.on('error', () => socket.destroy());
    socket.on('drain', () => this.#onDrain());
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        this.#cancelTimer();
        this.stopReading();
        resolve();
      });
    });
  }

  get isCongested(): boolean {
    return !this.#isUnreadable && this.#socket.writableLength >= DELIVERY_BYTES_MAX;
  }

  /** Resolves when the socket has capacity, or the connection closes. */
  async drained(): Promise<void> {
    if (!this.isCongested) return;
    this.#drained ??= Promise.withResolvers();
    await this.#drained.promise;
  }

  send(key: number, write?: WriteFields): void {
    this.write(encodeFrame(key, write));
  }

  /** Frames that are written together share a system call. */
  write(bytes: Buffer): void {
    const socket = this.#socket;
    if (!socket.writable) return;
    if (socket.writableCorked === 0) {
      socket.cork();
      queueMicrotask(() => socket.uncork());
    }
    socket.write(bytes);
  }

  /** Counts input that is not processed yet. A negative number releases bytes. */
  addBacklog(bytes: number): void {
    this.#backlog += bytes;
    this.#resumeUnlessHeld();
  }

  allowLargeFrames(): void {
    this.#input.bytesMax = FRAME_BYTES_MAX;
  }

  /** Zero turns heartbeats off. */
  setHeartbeat(seconds: number): void {
    this.#cancelTimer();
    if (seconds > 0) this.#tickEvery(seconds * 500);
  }

  /** Discards further input, and ends the waits for a peer that may never read again. */
  stopReading(): void {
    this.#isUnreadable = true;
    this.#onDrain();
  }

  /** Destroys the socket unless the peer closes it soon. */
  end(): void {
    this.#socket.end();
    this.#setTimer(LINGER_MS, () => this.#socket.destroy());
  }

  #setTimer(ms: number, ring: () => void): void {
    this.#cancelTimer();
    if (!this.#socket.destroyed) this.#cancelTimer = this.#clock.alarm(ms, ring);
  }

  /** A tick is half a heartbeat interval. Silence does not count while a slow store pauses reading. */
  #tickEvery(ms: number): void {
    this.#setTimer(ms, () => {
      if (this.#socket.isPaused() && !this.isCongested) this.#silentTicks = 0;
      if (++this.#silentTicks > 4) this.#socket.destroy();
      this.send(KEY.heartbeat);
      this.#tickEvery(ms);
    });
  }

  get #isHeld(): boolean {
    if (this.#isUnreadable) return false;
    const isBehind = this.#backlog >= 2 * this.#input.bytesMax;
    return isBehind || this.#socket.writableLength >= OUTPUT_BYTES_MAX;
  }

  /** Stops between two frames, because a few compressed ones can stand for much more input. */
  #read(chunk: Buffer): void {
    if (this.#isUnreadable) return;
    this.#silentTicks = 0;
    try {
      const rest = this.#input.read(chunk, (frame) => {
        this.#events.frame(frame);
        return !this.#isUnreadable && !this.#isHeld;
      });
      if (this.#isHeld) this.#socket.pause().unshift(rest);
    } catch (error) {
      this.#events.error(error);
    }
  }

  #onDrain(): void {
    this.#drained?.resolve();
    this.#drained = undefined;
    this.#resumeUnlessHeld();
  }

  #resumeUnlessHeld(): void {
    if (this.#socket.isPaused() && !this.#isHeld) this.#socket.resume();
  }
}
