/** Watches the socket of an AMQP or stream connection: its backlog, its unsent output, its peer's silence and its close (SPEC AM16, RS3, RS4, RS16). */
import type { Socket } from 'node:net';
import type { Clock } from '../../ports/clock.ts';
import type { InputBudget } from './input-budget.ts';

const MIB = 1024 * 1024;
/** Deliveries wait at this much unsent output. */
const DELIVERY_BYTES_MAX = MIB;
/** Reading pauses much later, because a blocking client may publish without reading its deliveries. */
const OUTPUT_BYTES_MAX = 8 * MIB;
/** How long a peer has to complete a close. */
const LINGER_MS = 1_000;

export interface SocketDependencies {
  readonly clock: Clock;
  readonly inputBudget: InputBudget;
}

/** Has one timer, so a close ends the check for silence. */
export abstract class SocketWatch {
  readonly closed: Promise<void>;
  readonly #socket: Socket;
  readonly #clock: Clock;
  readonly #budget: InputBudget;
  #backlog = 0;
  /** The backlog as the budget knows it. */
  #budgeted = 0;
  /** Commands that wait until the peer reads. */
  #blockedCommands = 0;
  #hasHeartbeats = false;
  #silentTicks = 0;
  #cancelTimer = () => {};
  #drained: PromiseWithResolvers<void> | undefined;

  constructor(socket: Socket, { clock, inputBudget }: SocketDependencies) {
    this.#socket = socket;
    this.#clock = clock;
    this.#budget = inputBudget;
    socket.on('error', () => socket.destroy());
    socket.on('drain', () => this.endWaits());
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        this.#cancelTimer();
        this.endWaits();
        resolve();
      });
    });
  }

  /** Counts input that is not processed yet. A negative number releases bytes. */
  addBacklog(bytes: number): void {
    this.#backlog += bytes;
    this.#updateBudget();
  }

  #updateBudget(): void {
    const budgeted = this.#blockedCommands > 0 ? 0 : this.#backlog;
    this.#budget.changeBacklog(this.#budgeted, budgeted);
    this.#budgeted = budgeted;
    this.regulate();
  }

  protected get backlog(): number {
    return this.#backlog;
  }

  protected get hasUsedShare(): boolean {
    return this.#budgeted >= this.#budget.shareBytes;
  }

  /** Reconsiders whether to read the socket. */
  protected abstract regulate(): void;

  get canDeliver(): boolean {
    return this.#socket.writable && this.#socket.writableLength < DELIVERY_BYTES_MAX;
  }

  protected get isOutputFull(): boolean {
    return this.#socket.writableLength >= OUTPUT_BYTES_MAX;
  }

  get isCongested(): boolean {
    return this.#socket.writable && !this.canDeliver;
  }

  /** Resolves when the socket has capacity or is closed. */
  async drained(): Promise<void> {
    if (!this.isCongested) return;
    this.#drained ??= Promise.withResolvers();
    await this.#drained.promise;
  }

  /**
   * Like {@link drained}, for a command. Meanwhile only the connection's own limit applies to its backlog, because the peer
   * may never read, or only after it has written more.
   */
  async readyToRespond(): Promise<void> {
    if (!this.isCongested) return;
    this.#blockedCommands++;
    this.#updateBudget();
    await this.drained();
    this.#blockedCommands--;
    this.#updateBudget();
  }

  protected endWaits(): void {
    this.#drained?.resolve();
    this.#drained = undefined;
  }

  protected noteInput(): void {
    this.#silentTicks = 0;
  }

  /**
   * Sends a heartbeat twice per period, and drops a peer that is silent for two periods. Silence does not count while a slow
   * store pauses reading. Zero turns heartbeats off.
   */
  setHeartbeat(seconds: number): void {
    this.#hasHeartbeats = seconds > 0;
    if (seconds === 0) this.#cancelTimer();
    else
      this.#setTimer(seconds * 500, () => {
        if (this.#isPausedForStore) this.#silentTicks = 0;
        if (++this.#silentTicks > 4) this.#socket.destroy();
        this.sendHeartbeat();
        this.setHeartbeat(seconds);
      });
  }

  get #isPausedForStore(): boolean {
    if (!this.#socket.isPaused()) return false;
    return this.canDeliver || (this.#budgeted > 0 && !this.isOutputFull);
  }

  protected abstract sendHeartbeat(): void;

  /**
   * Drops a peer that does not read, because commands waiting for its socket would block the close. Any other keeps getting
   * heartbeats, because its last publishes can wait long for the store.
   */
  abandonIfStalled(): void {
    this.#setTimer(LINGER_MS, () => {
      if (!this.canDeliver) this.#socket.destroy();
      else if (this.#hasHeartbeats) this.sendHeartbeat();
      this.abandonIfStalled();
    });
  }

  /** Destroys the socket unless the peer closes it soon. */
  linger(): void {
    this.#setTimer(LINGER_MS, () => this.#socket.destroy());
  }

  #setTimer(ms: number, ring: () => void): void {
    this.#cancelTimer();
    if (!this.#socket.destroyed) this.#cancelTimer = this.#clock.alarm(ms, ring);
  }
}
