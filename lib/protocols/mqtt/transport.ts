/** The bytes of one MQTT connection: buffered output, and input within the budgets of the server (SPEC MT17). */
import type { Duplex } from 'node:stream';
import type { Packet } from 'mqtt-packet';
import type { Clock } from '../../ports/clock.ts';
import { PacketReader } from './packets.ts';
import { ProtocolError, REASON } from './reasons.ts';
import { type Uploader, Uploads } from './uploads.ts';

const MIB = 1024 * 1024;
/** Reading pauses at this much unprocessed input. It also bounds one batch of publishes. */
export const BACKLOG_BYTES_MAX = MIB;
/** Reading also pauses at this much in all connections, except for a little in each, such as pings and PUBACKs. */
const SERVER_BACKLOG = { bytesMax: 8 * MIB, publishesMax: 5_000, exemptBytes: 4096 };
/** Deliveries pause at this much unsent output, and reading at four times as much. */
const OUTPUT_BYTES_MAX = MIB;

/** The unprocessed input of all connections. */
export class InputBudget {
  readonly uploads: Uploads;
  /** In order of arrival. */
  readonly waiting = new Set<Transport>();
  readonly #takeTurn: () => Promise<void>;
  #bytes = 0;
  #publishes = 0;
  #isResuming = false;

  constructor(clock: Clock, takeTurn: () => Promise<void>) {
    this.uploads = new Uploads(clock, takeTurn);
    this.#takeTurn = takeTurn;
  }

  get isSpent(): boolean {
    return this.#bytes >= SERVER_BACKLOG.bytesMax || this.#publishes >= SERVER_BACKLOG.publishesMax;
  }

  add(bytes: number, publishes: number): void {
    this.#publishes += publishes;
    this.#bytes += bytes;
    if (!this.isSpent && this.waiting.size > 0 && !this.#isResuming) void this.#resume();
  }

  /** A socket that resumes reads ahead even if it must pause again at once, so they resume one by one. */
  async #resume(): Promise<void> {
    this.#isResuming = true;
    for (const next of this.waiting) {
      if (this.isSpent) break;
      this.waiting.delete(next);
      next.regulate();
      await this.#takeTurn();
    }
    this.#isResuming = false;
  }
}

interface Peer {
  receive(packet: Packet, bytes: number): void;
  /** There is room for output again. */
  drain(): void;
  close(error: unknown): void;
}

export class Transport implements Uploader {
  readonly reader = new PacketReader();
  stream: Duplex | undefined;
  source = '';
  heardMs = 0;
  isClosing = false;
  readonly #peer: Peer;
  readonly #budget: InputBudget;
  readonly #clock: Clock;
  #output: Buffer[] = [];
  #outputBytes = 0;
  #backlogBytes = 0;
  /** The bytes received of an incomplete WebSocket message. */
  #frameBytes = 0;

  constructor(peer: Peer, budget: InputBudget, clock: Clock) {
    this.#peer = peer;
    this.#budget = budget;
    this.#clock = clock;
  }

  get canSend(): boolean {
    return !this.isClosing && this.#unsentBytes < OUTPUT_BYTES_MAX;
  }

  /** The server has paused reading for its own reasons. */
  get isWaiting(): boolean {
    return (
      this.#backlogBytes >= BACKLOG_BYTES_MAX ||
      this.#budget.waiting.has(this) ||
      this.#budget.uploads.awaitsTurn(this)
    );
  }

  get #unsentBytes(): number {
    return this.#outputBytes + (this.stream?.writableLength ?? 0);
  }

  get #incompleteBytes(): number {
    return this.reader.incompleteBytes + this.#frameBytes;
  }

  open(stream: Duplex): void {
    this.stream = stream;
    stream.on('data', (chunk: Buffer) => this.#read(chunk));
    stream.on('incomplete', (bytes: number) => {
      this.#frameBytes = bytes;
      this.regulate();
    });
    stream.on('drain', () => {
      this.regulate();
      this.#peer.drain();
    });
    stream.resume();
  }

  /** Further input is discarded. */
  stopReading(): void {
    this.isClosing = true;
    this.#budget.waiting.delete(this);
    this.#budget.uploads.end(this);
  }

  closeStalled(): void {
    this.#peer.close(
      new ProtocolError('a large packet stalled while others were waiting', REASON.quota),
    );
  }

  addBacklog(bytes: number, publishes: number): void {
    this.#backlogBytes += bytes;
    this.#budget.add(bytes, publishes);
  }

  write(bytes: Buffer): void {
    if (this.#output.push(bytes) === 1) queueMicrotask(() => this.flush());
    this.#outputBytes += bytes.length;
  }

  flush(): void {
    const [output, wasFull] = [this.#output, !this.canSend];
    this.#output = [];
    this.#outputBytes = 0;
    if (output.length === 0 || !this.stream?.writable) return;
    this.stream.write(output.length === 1 ? output[0] : Buffer.concat(output));
    // A write that completes at once causes no drain event.
    this.regulate();
    if (wasFull && this.canSend) this.#peer.drain();
  }

  regulate(): void {
    const { uploads } = this.#budget;
    // A complete WebSocket message keeps its room until the reader has taken it.
    const isUploading = uploads.has(this);
    const heldBytes =
      this.#incompleteBytes +
      (isUploading && this.#budget.waiting.has(this) ? (this.stream?.readableLength ?? 0) : 0);
    uploads.hold(this, this.isClosing ? 0 : heldBytes);
    const isFull = this.isWaiting || this.#unsentBytes >= 4 * OUTPUT_BYTES_MAX;
    if (isFull && !this.isClosing) this.stream?.pause();
    else if (this.stream?.isPaused()) {
      this.heardMs = this.#clock.elapsedMs();
      uploads.resume(this);
      this.stream.resume();
    }
  }

  #read(chunk: Buffer): void {
    if (this.isClosing) return;
    this.heardMs = this.#clock.elapsedMs();
    const isExempt =
      this.#backlogBytes + this.reader.incompleteBytes + chunk.length <= SERVER_BACKLOG.exemptBytes;
    if (this.#budget.isSpent && !isExempt) {
      this.#budget.waiting.add(this);
      return void this.stream?.pause().unshift(chunk);
    }
    try {
      this.reader.read(chunk, (packet, bytes) => {
        this.#budget.uploads.end(this);
        this.#peer.receive(packet, bytes);
      });
    } catch (error) {
      this.#peer.close(error);
    }
    this.regulate();
  }
}
