/** The claims that this server holds in one queue. Batches their settlements, merges them and extends their leases (SPEC AM13). */
import { StoreError } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { queueReference, readGroup } from '../groups/load-group.ts';
import { extendClaims } from '../groups/settle-claim.ts';
import {
  mergeClaims,
  QUEUE_REJECTIONS,
  requeueInQueue,
  settleInQueue,
} from '../queues/consume-queue.ts';
import { findQueue, type QueueEntry } from '../queues/queue-catalog.ts';
import { LogError } from '../shared/log-error.ts';
import { coalesce, isReturn, type Receipt, type Write } from './consumer.ts';

export const LEASE_MS = 30_000;
/** Most claims are settled before they are this old, and never need an extension. */
const EXTEND_AFTER_MS = 5_000;
/** An ack waits this long for others, because a fast consumer would otherwise cost several writes per claim. */
const ACK_DELAY_MS = 20;
const CONCURRENT_ACKS_MAX = 64;
/** Receiving pauses while this many settlements are unwritten. */
const UNWRITTEN_MAX = 10_000;
/** Claims are merged after this many more have opened, which keeps the queue's item small. */
const MERGE_AFTER = 32;

const REJECTIONS = {
  ack: undefined,
  requeue: QUEUE_REJECTIONS.requeue,
  abandoned: QUEUE_REJECTIONS.requeue,
  reject: QUEUE_REJECTIONS.deadLetter,
  unsent: QUEUE_REJECTIONS.unsent,
  /** These two leave a message to a consumer that can take its size, without counting a delivery. */
  retrySoon: { kind: 'delayed', delayMs: 1_000, reason: 'message_too_large' },
  retryLater: { kind: 'delayed', delayMs: 60_000, reason: 'message_too_large' },
} as const;

export interface QueueReceipt extends Receipt {
  settle(outcome: keyof typeof REJECTIONS): Write;
}

interface ClaimReceipt extends QueueReceipt {
  readonly offset: number;
  claim: OpenClaim;
}

interface OpenClaim {
  readonly token: string;
  readonly receivedMs: number;
  /** The messages without a durable outcome. */
  readonly receipts: Set<ClaimReceipt>;
  settling: number;
}

type Settlements = Map<OpenClaim, ClaimReceipt[]>;

export interface ClaimEvents {
  settling(outcome: keyof typeof REJECTIONS): void;
  /** Other instances act on the credit that an ack frees, so it must not wait. */
  isAckUrgent(): boolean;
  /** The last claim has closed. Must not reject. */
  emptied(): Promise<void>;
}

export class OpenClaims {
  /** Resolves when the settlements so far are written. Failures go to each receipt's `onLost`. */
  readonly flush = coalesce(() => this.#write());
  readonly #components: Components;
  readonly #queue: QueueEntry;
  readonly #events: ClaimEvents;
  readonly #claims = new Set<OpenClaim>();
  #pending = new Map<keyof typeof REJECTIONS, ClaimReceipt[]>();
  #unwritten = {
    ack: 0,
    requeue: 0,
    abandoned: 0,
    reject: 0,
    unsent: 0,
    retrySoon: 0,
    retryLater: 0,
  };
  /** The lowest number of claims since the last merge. */
  #sizeMin = 0;
  #merging: Promise<void> | undefined;
  #delayedWrite: Write | undefined;

  constructor(components: Components, queue: QueueEntry, events: ClaimEvents) {
    this.#components = components;
    this.#queue = queue;
    this.#events = events;
  }

  get size(): number {
    return this.#claims.size;
  }

  /** The number of messages that consumers hold. */
  get unsettled(): number {
    let count = 0;
    for (const { receipts, settling } of this.#claims) count += receipts.size - settling;
    return count;
  }

  /** A receive now would overtake requeued messages, or outrun the store. */
  get needsFlush(): boolean {
    const { ack, requeue, abandoned, reject, unsent } = this.#unwritten;
    return requeue + abandoned + unsent > 0 || ack + reject >= UNWRITTEN_MAX;
  }

  get #needsMerge(): boolean {
    return this.size >= this.#sizeMin + MERGE_AFTER;
  }

  /** Returns a function that creates the receipt for each message of the claim. */
  open(token: string): (offset: number) => QueueReceipt {
    const claim: OpenClaim = {
      token,
      receivedMs: this.#components.clock.elapsedMs(),
      receipts: new Set(),
      settling: 0,
    };
    this.#sizeMin = Math.min(this.#sizeMin, this.size);
    this.#claims.add(claim);
    if (this.#needsMerge) void this.flush();
    return (offset) => {
      const receipt: ClaimReceipt = {
        offset,
        claim,
        settle: (outcome) => this.#settle(receipt, outcome),
      };
      claim.receipts.add(receipt);
      return receipt;
    };
  }

  /** Writes the waiting acks if each closes its claim, so that waiting would save no write. */
  flushFinished(): void {
    const acks = this.#pending.get('ack') ?? [];
    if (acks.every(({ claim }) => claim.settling === claim.receipts.size))
      this.#delayedWrite?.flush?.();
  }

  /** For a deleted queue. Later settlements do nothing. */
  clear(): void {
    this.#claims.clear();
  }

  async extend(): Promise<void> {
    const nowMs = this.#components.clock.elapsedMs();
    const old = [...this.#claims].filter(({ receivedMs }) => nowMs - receivedMs >= EXTEND_AFTER_MS);
    const lost = await extendClaims(this.#components, queueReference(this.#queue.name), {
      claims: old.map(({ token }) => token),
      leaseMs: LEASE_MS,
    });
    // A claim may also be missing because it was just merged, or its last settlement was just written.
    await this.#merging;
    const expired = old.filter(
      (claim) => lost.has(claim.token) && claim.receipts.size > claim.settling,
    );
    if (expired.length > 0)
      await this.#lose(
        expired,
        new LogError('the lease on unacknowledged messages expired, and they were requeued', {
          code: 'claim_lost',
        }),
      );
  }

  #settle(receipt: ClaimReceipt, outcome: keyof typeof REJECTIONS): Write {
    this.#pending.getOrInsert(outcome, []).push(receipt);
    receipt.claim.settling++;
    this.#unwritten[outcome]++;
    this.#events.settling(outcome);
    if (outcome !== 'ack' || this.#events.isAckUrgent()) return { done: this.flush() };
    this.#delayedWrite ??= this.#delayWrite();
    return this.#delayedWrite;
  }

  #delayWrite(): Write {
    const { promise: done, resolve } = Promise.withResolvers<void>();
    const write: Write = {
      done,
      flush: () => {
        if (this.#delayedWrite !== write) return;
        this.#delayedWrite = undefined;
        cancel();
        resolve(this.flush());
      },
    };
    const cancel = this.#components.clock.alarm(ACK_DELAY_MS, () => write.flush?.());
    return write;
  }

  async #write(): Promise<void> {
    const pending = this.#pending;
    this.#pending = new Map();
    for (const [outcome, all] of pending) {
      const settlements = Map.groupBy(all, ({ claim }) => claim);
      if (isReturn(outcome)) await this.#requeueWholeClaims(settlements, outcome);
      // Acks of different claims do not conflict, but rejections do.
      const workers = outcome === 'ack' ? Math.min(settlements.size, CONCURRENT_ACKS_MAX) : 1;
      const remaining = settlements.entries();
      await Promise.all(
        Array.from({ length: workers }, async () => {
          for (const [claim, receipts] of remaining) await this.#writeOne(claim, receipts, outcome);
        }),
      );
    }
    if (this.#needsMerge) {
      this.#merging = this.#merge();
      await this.#merging;
    }
    if (this.size === 0) await this.#events.emptied();
  }

  async #merge(): Promise<void> {
    const byToken = new Map([...this.#claims].map((claim) => [claim.token, claim]));
    try {
      while (byToken.size > 1) {
        const tokens = await mergeClaims(this.#components, this.#queue.name, [...byToken.keys()]);
        const [first, ...others] = tokens.flatMap((token) => byToken.get(token) ?? []);
        if (first === undefined) break;
        for (const other of others) {
          this.#moveReceipts(other, first);
          byToken.delete(other.token);
        }
      }
    } catch (error) {
      const hasNoEffect =
        (error instanceof StoreError || error instanceof LogError) && error.sideEffects === 'none';
      // Acknowledging a whole claim could now remove messages that came from another.
      if (!hasNoEffect) await this.#lose([...byToken.values()], error);
    }
    this.#sizeMin = this.size;
  }

  #moveReceipts(from: OpenClaim, to: OpenClaim): void {
    for (const receipt of from.receipts) {
      receipt.claim = to;
      to.receipts.add(receipt);
    }
    to.settling += from.settling;
    from.receipts.clear();
    this.#claims.delete(from);
  }

  /**
   * A channel may return thousands of claims, which would otherwise take a write each. The shared write makes their
   * messages ready at once, so it leaves out those that must wait for a backoff.
   */
  async #requeueWholeClaims(
    settlements: Settlements,
    outcome: 'requeue' | 'abandoned',
  ): Promise<void> {
    const whole = [...settlements.keys()].filter(
      (claim) => settlements.get(claim)?.length === claim.receipts.size,
    );
    if (whole.length < 2) return;
    try {
      if (outcome === 'requeue' && (await this.#hasBackOff())) return;
      await requeueInQueue(
        this.#components,
        this.#queue.name,
        whole.map(({ token }) => token),
      );
      for (const claim of whole) this.#claims.delete(claim);
    } catch (error) {
      await this.#lose(whole, error);
    }
  }

  async #hasBackOff(): Promise<boolean> {
    const { entry } = await readGroup(this.#components, queueReference(this.#queue.name));
    return entry.settings.backOff.baseMs > 0;
  }

  async #writeOne(
    claim: OpenClaim,
    receipts: readonly ClaimReceipt[],
    outcome: keyof typeof REJECTIONS,
  ): Promise<void> {
    const rejection = REJECTIONS[outcome];
    const selection =
      receipts.length === claim.receipts.size
        ? ({ kind: 'all' } as const)
        : ({ kind: 'offsets', offsets: receipts.map(({ offset }) => offset) } as const);
    if (this.#claims.has(claim)) {
      await settleInQueue(this.#components, this.#queue.name, {
        claim: claim.token,
        selection,
        ...(rejection && { rejection }),
      }).catch((error) => this.#lose([claim], error));
    }
    for (const receipt of receipts) claim.receipts.delete(receipt);
    claim.settling -= receipts.length;
    this.#unwritten[outcome] -= receipts.length;
    if (claim.receipts.size === 0) this.#claims.delete(claim);
  }

  /** Lets the leases expire, and closes the channels that hold the messages unless the queue was deleted. */
  async #lose(claims: readonly OpenClaim[], error: unknown): Promise<void> {
    for (const claim of claims) this.#claims.delete(claim);
    const current = await findQueue(this.#components, this.#queue.name).catch(() => this.#queue);
    if (current?.streamId === this.#queue.streamId)
      for (const { onLost } of claims.flatMap(({ receipts }) => [...receipts])) onLost?.(error);
  }
}
