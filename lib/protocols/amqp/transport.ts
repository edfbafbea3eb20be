/** The socket of one connection: framing, write batching, heartbeats and backpressure (SPEC AM1, AM16). */
import type { Socket } from 'node:net';
import type { Clock } from '../../ports/clock.ts';
import { type SocketDependencies, SocketWatch } from '../sockets/socket-watch.ts';
import type { Turn, UploadTurns } from '../sockets/upload-turns.ts';
import { NO_BYTES } from '../sockets/writer.ts';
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
const WRITE_BYTES = 64 * 1024;

export interface TransportEvents {
  start(): void;
  frame(frame: Frame): void;
  error(error: unknown): void;
  drain(): void;
}

interface Shared extends SocketDependencies {
  readonly uploads: UploadTurns;
}

export class Transport extends SocketWatch {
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
  #incomplete = 0;

  constructor(socket: Socket, { clock, inputBudget, uploads }: Shared, events: TransportEvents) {
    super(socket, { clock, inputBudget });
    this.#uploads = uploads;
    this.#socket = socket;
    this.#clock = clock;
    this.#events = events;
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    socket.on('drain', () => this.#onDrain());
    socket.once('close', () => {
      for (const turn of this.#turns.keys()) this.#endTurn(turn);
    });
  }

  get isOpen(): boolean {
    return this.#socket.writable;
  }

  send(channel: number, method: OutgoingMethod, content?: Content): void {
    if (this.#output.length === 0) queueMicrotask(() => this.#flush());
    if (this.#output.method(channel, method, content).length >= WRITE_BYTES) this.#flush();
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
    const turn = current ?? this.#uploads.take(() => this.regulate());
    if (turn !== current) this.#watchUpload(turn, 0);
    turn.messages++;
    this.regulate();
    return () => {
      if (--turn.messages === 0) this.#endTurn(turn);
    };
  }

  #endTurn(turn: Turn): void {
    this.#turns.get(turn)?.();
    this.#turns.delete(turn);
    turn.end();
    this.regulate();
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

  /** Turns bound the large uploads, which must not be slowed until they look stalled. */
  protected override get hasUsedShare(): boolean {
    return this.#turns.size === 0 && super.hasUsedShare;
  }

  /** The server, not the client, keeps the socket from being read. */
  get #isInputHeld(): boolean {
    if (this.backlog >= BACKLOG_BYTES_MAX || this.hasUsedShare) return true;
    return this.#turns.size > 0 && this.#turns.keys().some(({ isGranted }) => !isGranted);
  }

  tune(frameMax: number, heartbeatSeconds: number): void {
    this.#output.frameMax = frameMax;
    if (heartbeatSeconds > 0) this.setHeartbeat(heartbeatSeconds);
  }

  end(): void {
    this.#flush();
    this.#isUnreadable = true;
    this.#socket.end();
    this.linger();
  }

  protected sendHeartbeat(): void {
    this.#output.frame(FRAME.heartbeat, 0, () => {});
    this.#flush();
  }

  /** Stops between two frames, because one read can hold many times the connection's share. */
  #read(chunk: Buffer): void {
    if (this.#isUnreadable) return;
    this.noteInput();
    try {
      const input = this.#skipHeader(chunk);
      const rest = this.#input.read(input, this.#events.frame, () => this.hasUsedShare);
      if (rest.length > 0) this.#socket.pause().unshift(rest);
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
    this.regulate();
  }

  #onDrain(): void {
    this.regulate();
    this.#events.drain();
  }

  protected regulate(): void {
    if (this.#isInputHeld || this.isOutputFull) this.#socket.pause();
    else if (this.#socket.isPaused()) this.#socket.resume();
  }
}
