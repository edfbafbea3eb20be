/** The contract between a gateway's consumers and the queues and streams that feed them. */
import type { StoredChunk } from '../../ports/log-store.ts';
import { decodeRecord, type WireRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';

/** A consumer asks for a `requeue`, which waits for the queue's backoff. One that has gone leaves its messages `abandoned`. */
export type Outcome = 'ack' | 'requeue' | 'abandoned' | 'reject';

/** Whether the message is to be delivered again. */
export function isReturn(outcome: string): outcome is 'requeue' | 'abandoned' {
  return outcome === 'requeue' || outcome === 'abandoned';
}

/** Makes outcomes durable. Many receipts share one write. */
export interface Write {
  readonly done: Promise<void>;
  /** Starts the write now if it is waiting for more outcomes. */
  flush?(): void;
}

/** Outlives its consumer, and holds no message body. */
export interface Receipt {
  /** Returns undefined if the outcome needs no write. */
  settle(outcome: Outcome): Write | undefined;
  /** Called if the message may have gone to another consumer before it was settled. */
  onLost?: (error: unknown) => void;
}

export interface Delivery<Message> {
  readonly message: Message;
  readonly redelivered: boolean;
  readonly receipt: Receipt;
  /** The queue's `consumer_timeout`. */
  readonly timeoutMs?: number | undefined;
}

/** Consumers whose queues have messages line up for their shared credit (SPEC AM12). */
export interface Turns {
  isShared(): boolean;
  /** Others wait for it, so it must not wait for a publish. */
  isInLine(): boolean;
  /** It is not in line, and needs a receive to learn whether to line up. */
  mayLineUp(): boolean;
  /** After a receive it leaves the line, and joins its end if the queue had messages. */
  end(hadMessages: boolean): void;
}

export interface Consumer<Message> {
  /** The number of messages that the consumer accepts now. */
  credit(): number;
  /** Its credit once it has started. Limits and expiry spare that many messages (SPEC Q13). */
  expectedCredit?(): number;
  /** Set if the consumer can share its credit with those of other queues. */
  readonly turns?: Turns;
  deliver(delivery: Delivery<Message>): void;
  /** Cancels the consumer if its queue is gone, and otherwise closes its channel. */
  fail(error: unknown): void;
}

export interface Subscription {
  /** Signals that the consumer may have gained credit. */
  wake(): void;
  cancel(): Promise<void>;
}

export function* recordsOf(
  chunks: readonly StoredChunk[],
): Generator<[offset: number, WireRecord, timeMs: number], void> {
  for (const { base, count, records, timeMs } of chunks) {
    const reader = new VarintReader(records);
    for (let index = 0; index < count; index++) yield [base + index, decodeRecord(reader), timeMs];
  }
}

/** Runs one write at a time. All requests made before a write starts share it. */
export function coalesce(write: () => Promise<void>): () => Promise<void> {
  let last = Promise.resolve();
  let isQueued = false;
  const start = () => {
    isQueued = false;
    return write();
  };
  return () => {
    if (!isQueued) last = last.then(start, start);
    isQueued = true;
    return last;
  };
}
