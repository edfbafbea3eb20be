/** The socket of one connection: framing, heartbeats and backpressure (SPEC RS3, RS4). */
import type { Socket } from 'node:net';
import { type SocketDependencies, SocketWatch } from '../sockets/socket-watch.ts';
import { encodeFrame, FrameSplitter, type WriteFields } from './codec/frames.ts';
import { KEY } from './codec/protocol.ts';

const HANDSHAKE_FRAME_BYTES_MAX = 64 * 1024;
/** Clients exceed the size that they negotiate. */
const FRAME_BYTES_MAX = 4 * 1024 * 1024;

export interface TransportEvents {
  frame(frame: Buffer): void;
  error(error: unknown): void;
}

export class Transport extends SocketWatch {
  readonly #socket: Socket;
  readonly #events: TransportEvents;
  readonly #input = new FrameSplitter(HANDSHAKE_FRAME_BYTES_MAX);
  #isUnreadable = false;

  constructor(socket: Socket, dependencies: SocketDependencies, events: TransportEvents) {
    super(socket, dependencies);
    this.#socket = socket;
    this.#events = events;
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    socket.on('drain', () => this.regulate());
    socket.once('close', () => this.stopReading());
  }

  override get isCongested(): boolean {
    return !this.#isUnreadable && super.isCongested;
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

  allowLargeFrames(): void {
    this.#input.bytesMax = FRAME_BYTES_MAX;
  }

  /** Discards further input, and ends the waits for a peer that may never read again. */
  stopReading(): void {
    this.#isUnreadable = true;
    this.endWaits();
    this.regulate();
  }

  end(): void {
    this.#socket.end();
    this.linger();
  }

  protected sendHeartbeat(): void {
    this.send(KEY.heartbeat);
  }

  get #isHeld(): boolean {
    if (this.#isUnreadable) return false;
    const isBehind = this.backlog >= 2 * this.#input.bytesMax;
    return isBehind || this.hasUsedShare || this.isOutputFull;
  }

  /** Stops between two frames, because a few compressed ones can stand for much more input. */
  #read(chunk: Buffer): void {
    if (this.#isUnreadable) return;
    this.noteInput();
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

  /** Only resumes, because a read pauses itself. */
  protected regulate(): void {
    if (this.#socket.isPaused() && !this.#isHeld) this.#socket.resume();
  }
}
