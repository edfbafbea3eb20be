/** A publisher's queue of unsent messages, with memory accounting for backpressure. */

import { KEYS_PER_REQUEST_MAX, REQUEST_BYTES_MAX } from '../../wire/request-limits.ts';
import type { ClientError } from '../shared/client-error.ts';
import { isKeyed } from './idempotency.ts';
import { type BatchEntry, batchCount, entryBytes, type Published } from './publish-batch.ts';

export interface PublishEntry extends BatchEntry {
  resolve(published: Published): void;
  reject(error: unknown): void;
}

/** Approximate memory overhead per message, so that empty messages count too. */
const ENTRY_OVERHEAD_BYTES = 256;

const COUNT_LIMIT_CODES = ['too_many_messages', 'too_many_delayed'];

export class PublishBuffer {
  readonly #bytesMax: number;
  #messagesMax: number;
  #requestBytesMax = REQUEST_BYTES_MAX;
  #waiting: PublishEntry[] = [];
  /** Request bytes of the queued messages. */
  #waitingBytes = 0;
  /** How many of them have an idempotency key. */
  #waitingKeys = 0;
  /** Memory used by queued and in-flight messages. */
  #bufferedBytes = 0;
  #waiters: (() => void)[] = [];

  constructor(limits: { readonly bytesMax: number; readonly messagesMax: number }) {
    this.#bytesMax = limits.bytesMax;
    this.#messagesMax = limits.messagesMax;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Whether waiting longer would not make the next request larger. */
  get fillsBatch(): boolean {
    return (
      this.#waiting.length >= this.#messagesMax ||
      this.#waitingBytes >= this.#requestBytesMax ||
      this.#waitingKeys >= KEYS_PER_REQUEST_MAX
    );
  }

  get isFull(): boolean {
    return this.#bufferedBytes >= this.#bytesMax;
  }

  /** The hard limit. It allows some overshoot, because all waiters resume together. */
  get isOverfull(): boolean {
    return this.#bufferedBytes >= 2 * this.#bytesMax;
  }

  add(entry: PublishEntry): void {
    this.#waiting.push(entry);
    this.#waitingBytes += entryBytes(entry);
    if (isKeyed(entry)) this.#waitingKeys++;
    this.#bufferedBytes += memoryBytes(entry);
  }

  /** The batch keeps counting against capacity until it is released. */
  takeBatch(): readonly PublishEntry[] {
    const batch = this.#waiting.splice(0, this.#batchCount(this.#waiting));
    this.#waitingBytes -= requestBytes(batch);
    if (this.#waitingKeys > 0) this.#waitingKeys -= batch.filter(isKeyed).length;
    return batch;
  }

  /** Makes all further batches smaller than this one, which exceeded a limit of the stream or of a proxy. */
  lowerLimits(refused: readonly PublishEntry[], { code, details }: ClientError): void {
    const limit = Number(details['limit']);
    const actual = Number(details['actual']);
    if (COUNT_LIMIT_CODES.includes(code) && limit < actual) {
      // One message can count twice, for its value and its delay.
      const fitting = Math.floor((Math.min(refused.length, actual) * limit) / actual);
      this.#messagesMax = Math.min(this.#messagesMax, Math.max(fitting, 1));
    } else {
      this.#requestBytesMax = Math.min(this.#requestBytesMax, requestBytes(refused) / 2);
    }
  }

  /** Divides messages that were taken earlier by the current limits. */
  divide(entries: readonly PublishEntry[]): (readonly PublishEntry[])[] {
    const rest = [...entries];
    const batches: PublishEntry[][] = [];
    while (rest.length > 0) batches.push(rest.splice(0, this.#batchCount(rest)));
    return batches;
  }

  #batchCount(entries: readonly PublishEntry[]): number {
    return batchCount(entries, this.#messagesMax, this.#requestBytesMax);
  }

  takeAll(): readonly PublishEntry[] {
    const all = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#waitingKeys = 0;
    return all;
  }

  /** Frees the capacity of finished messages. */
  release(entries: readonly PublishEntry[]): void {
    this.#bufferedBytes -= entries.reduce((sum, entry) => sum + memoryBytes(entry), 0);
    if (this.isFull) return;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const resume of waiters) resume();
  }

  async room(): Promise<void> {
    while (this.isFull) await new Promise<void>((resolve) => this.#waiters.push(resolve));
  }
}

function requestBytes(entries: readonly BatchEntry[]): number {
  return entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
}

function memoryBytes({ record, idempotencyKey }: BatchEntry): number {
  return record.length + (idempotencyKey?.length ?? 0) + ENTRY_OVERHEAD_BYTES;
}
