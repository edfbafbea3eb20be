/**
 * Publishes messages in ordered batches with bounded memory. A named publisher has one request in flight, and stops
 * after an unknown outcome so that no message overtakes one that may be missing (SPEC D12).
 */

import { MESSAGES_PER_REQUEST_MAX } from '../../wire/request-limits.ts';
import { ClientError, invalid } from '../shared/client-error.ts';
import { checkOutgoing, requireSchema, type Schema, type SchemaOptions } from '../shared/schema.ts';
import { pauseBeforeRetry } from '../transport/retry.ts';
import { CallOrder } from './call-order.ts';
import { isKeyed, KEY_REUSED, reuseErrors } from './idempotency.ts';
import { type OutgoingMessage, prepareMessage } from './outgoing-message.ts';
import { type Share, unroutable } from './partition-shares.ts';
import { type BatchEntry, culprit, knownByIds, outcomes, type Published } from './publish-batch.ts';
import { PublishBuffer, type PublishEntry } from './publish-buffer.ts';
import {
  type Delivery,
  type DeliveryTarget,
  type DeliveryTools,
  type Destination,
  deliverBatch,
  unknownOutcome,
} from './publish-delivery.ts';
import { PublishingSequence } from './publishing-sequence.ts';

export interface PublisherOptions extends DeliveryTarget {
  /** Enables deduplication, which makes every retry safe. */
  readonly name?: string;
  /** Fences publishers with the same name and a lower epoch (SPEC D11). */
  readonly epoch?: number;
  /** The first publishing id. Default: one above the highest that the stream has recorded. */
  readonly firstId?: number;
  readonly fencingToken?: string;
  /** Creates the stream with the first message when it is missing. */
  readonly create?: boolean;
  /** A message with a known idempotency key is a duplicate even if it differs from the first. Otherwise it rejects with `idempotency_key_reused`. */
  readonly keepFirst?: boolean;
  /** How long an idle publisher waits to fill a batch. 0 by default. */
  readonly lingerMs?: number;
  /** Messages per request. The default and maximum is 10,000. A lower limit of the stream or a proxy is found by itself. */
  readonly maxBatch?: number;
  /** `ready()` waits at this size, and `publish` rejects at twice this size. 16 MiB by default. */
  readonly bufferBytes?: number;
  /** For unnamed publishers. Values above 1 hide network latency but may reorder batches. */
  readonly requestsInFlight?: number;
}

export interface SuperStreamPublisherOptions
  extends Omit<PublisherOptions, 'stream' | 'create' | 'fencingToken'> {
  /** Each message needs a `key`, or a `routingKey` if the super stream has binding keys. */
  readonly superStream: string;
}

const BUFFER_BYTES_DEFAULT = 16 * 1024 * 1024;
const STREAM_OPTIONS = ['create', 'fencingToken'] as const;
type FailedDelivery = Exclude<Delivery, { kind: 'answered' | 'partial' }>;
type PartialDelivery = Extract<Delivery, { kind: 'partial' }>;
type State =
  { readonly kind: 'open' | 'closed' } | { readonly kind: 'failed'; readonly error: ClientError };

export class Publisher<Input = unknown> implements AsyncDisposable {
  readonly #tools: DeliveryTools;
  readonly #options: PublisherOptions & Destination;
  readonly #sequence: PublishingSequence | undefined;
  readonly #buffer: PublishBuffer;
  /** Each request in flight, with the number of messages that left the buffer before it. */
  readonly #inFlight = new Map<Promise<void>, number>();
  /** The number of messages that have entered and left the buffer. */
  #added = 0;
  #taken = 0;
  /** The linger is over: send as soon as a request slot is free. */
  #isDue = false;
  #stopLinger: (() => void) | undefined;
  #state: State = { kind: 'open' };
  readonly #schema: Schema | undefined;
  /** The messages that wait for an asynchronous validator before they enter the buffer. */
  readonly #order = new CallOrder();

  constructor(tools: DeliveryTools, options: PublisherOptions & Destination & SchemaOptions) {
    this.#schema = requireSchema(options.schema);
    const field = STREAM_OPTIONS.find((name) => options.isSuperStream && options[name]);
    if (field) throw invalid(field, `${field} does not apply to a super stream; remove it`);
    if (options.name !== undefined && (options.requestsInFlight ?? 1) !== 1) {
      throw invalid('requestsInFlight', 'requestsInFlight must be 1 for a named publisher');
    }
    this.#tools = tools;
    this.#options = options;
    this.#sequence =
      options.name === undefined
        ? undefined
        : new PublishingSequence(tools, options, options.firstId);
    const { maxBatch = MESSAGES_PER_REQUEST_MAX, bufferBytes = BUFFER_BYTES_DEFAULT } = options;
    const messagesMax = Math.min(Math.max(maxBatch, 1), MESSAGES_PER_REQUEST_MAX);
    this.#buffer = new PublishBuffer({ bytesMax: bufferBytes, messagesMax });
  }

  /** Resolves when the message is durable, even if it is delayed. Rejects with {@link ClientError}. */
  publish(message: OutgoingMessage<Input>): Promise<Published> {
    return this.#schema ? this.#addIfValid(this.#schema, message) : this.#add(message);
  }

  async #addIfValid(schema: Schema, message: OutgoingMessage): Promise<Published> {
    const entry = prepareMessage(message);
    const turn = this.#order.turn(
      this.#options.stream,
      checkOutgoing(schema, { message, record: entry.record }, this.#tools.warn),
    );
    if (turn !== undefined) await turn;
    return await this.#add(message, entry);
  }

  #add(message: OutgoingMessage, prepared?: BatchEntry): Promise<Published> {
    return new Promise((resolve, reject) => {
      const { record, id, delay, idempotencyKey } = this.#admit(message, prepared);
      this.#buffer.add({ record, id, delay, idempotencyKey, resolve, reject });
      this.#added++;
      this.#schedule();
    });
  }

  /** Backpressure: await this before each `publish` call that is not itself awaited. */
  async ready(): Promise<void> {
    await this.#buffer.room();
  }

  /** Sends queued messages and waits until every earlier publish has succeeded or failed. */
  async flush(): Promise<void> {
    const validating = this.#order.waiting(this.#options.stream);
    if (validating !== undefined) await validating;
    const added = this.#added;
    this.#isDue = true;
    this.#pump();
    while (this.#taken < added) await Promise.race(this.#inFlight.keys());
    await Promise.all([...this.#inFlight].map(([request, before]) => before < added && request));
  }

  /** Rejects new messages and flushes the pending ones. */
  async close(): Promise<void> {
    const validating = this.#order.waiting(this.#options.stream);
    if (validating !== undefined) await validating;
    if (this.#state.kind === 'open') this.#state = { kind: 'closed' };
    await this.flush();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #admit(message: OutgoingMessage, prepared: BatchEntry | undefined): BatchEntry {
    if (this.#state.kind === 'failed') throw notSent(this.#state.error);
    if (this.#state.kind === 'closed') {
      throw new ClientError('the publisher is closed', { code: 'publisher_closed' });
    }
    if (this.#buffer.isOverfull) {
      throw new ClientError('the publish buffer is full; await ready() before publish()', {
        code: 'buffer_full',
        retryable: true,
      });
    }
    const entry = prepared ?? prepareMessage(message);
    if (this.#sequence === undefined && entry.id !== undefined) {
      throw invalid('publishingId', 'publishingId requires a named publisher; set the name option');
    }
    this.#sequence?.admit(entry.id);
    return entry;
  }

  #schedule(): void {
    if (this.#isDue || this.#buffer.fillsBatch) {
      this.#pump();
      return;
    }
    if (this.#stopLinger !== undefined) return;
    const send = () => {
      this.#isDue = true;
      this.#pump();
    };
    const { lingerMs = 0 } = this.#options;
    // Even without linger, messages published in the same tick share a request.
    if (lingerMs <= 0) queueMicrotask(send);
    this.#stopLinger = lingerMs <= 0 ? () => {} : this.#tools.retrying.timer.after(lingerMs, send);
  }

  #pump(): void {
    const inFlightMax = this.#options.requestsInFlight ?? 1;
    while (this.#inFlight.size < inFlightMax && (this.#isDue || this.#buffer.fillsBatch)) {
      const batch = this.#buffer.takeBatch();
      if (this.#buffer.isEmpty) this.#resetLinger();
      if (batch.length === 0) return;
      const request: Promise<void> = this.#settle(batch).then(() => {
        this.#inFlight.delete(request);
        this.#pump();
      });
      this.#inFlight.set(request, this.#taken);
      this.#taken += batch.length;
    }
  }

  /** The next message starts a new linger period. */
  #resetLinger(): void {
    this.#isDue = false;
    this.#stopLinger?.();
    this.#stopLinger = undefined;
  }

  /** Resolves or rejects each message's promise. Never rejects itself. */
  async #settle(batch: readonly PublishEntry[]): Promise<void> {
    try {
      await this.#deliver(await this.#assignIds(batch));
    } catch (error) {
      for (const { reject } of batch) reject(error);
    }
    this.#buffer.release(batch);
  }

  async #assignIds(batch: readonly PublishEntry[]): Promise<readonly PublishEntry[]> {
    if (this.#sequence === undefined || batch[0]?.id !== undefined) return batch;
    const first = await this.#sequence.take(batch.length);
    return batch.map((entry, index) => ({ ...entry, id: first + index }));
  }

  async #deliver(batch: readonly PublishEntry[]): Promise<void> {
    let parts = [batch];
    let isRepeat = false;
    for (let part = parts.shift(); part !== undefined; part = parts.shift()) {
      if (this.#state.kind === 'failed') {
        for (const { reject } of part) reject(notSent(this.#state.error));
        continue;
      }
      const delivery = await deliverBatch(this.#tools, { ...this.#options, isRepeat }, part);
      if (delivery.kind === 'answered') {
        this.#confirm(delivery, part);
        continue;
      }
      if (delivery.kind !== 'partial' && this.#needsSplit(delivery, part)) {
        isRepeat ||= mayRepeat(delivery);
        this.#buffer.lowerLimits(part, delivery.error);
        parts = this.#buffer.divide([part, ...parts].flat());
        continue;
      }
      const others = await this.#concludeFailure(delivery, part);
      if (others.length === 0) continue;
      parts.unshift(others);
      isRepeat ||= mayRepeat(delivery);
    }
  }

  /** Returns the messages to send again. */
  async #concludeFailure(
    delivery: FailedDelivery | PartialDelivery,
    batch: readonly PublishEntry[],
  ): Promise<readonly PublishEntry[]> {
    if (delivery.kind === 'partial') return await this.#concludePartial(delivery, batch);
    if (delivery.kind === 'unknown' && this.#mayRetryKeyed(delivery, batch)) {
      await this.#giveUpUnkeyed(delivery, batch);
      return batch.filter(isKeyed);
    }
    const culprits = culpritsOf(delivery, batch);
    if (culprits.size === 0) {
      for (const { reject } of batch) reject(delivery.error);
      if (delivery.kind === 'unknown' && this.#sequence !== undefined) this.#fail(delivery.error);
      return [];
    }
    for (const [index, error] of culprits) batch[index]?.reject(error);
    return batch.filter((_, index) => !culprits.has(index));
  }

  /** The messages of the other partitions become a smaller batch, so none is stored twice (SPEC LR61). */
  async #concludePartial(
    delivery: PartialDelivery,
    batch: readonly PublishEntry[],
  ): Promise<readonly PublishEntry[]> {
    const { shares, uncertain, error } = delivery;
    this.#confirm(delivery, batch);
    const unsafe = pick(batch, uncertain).filter((entry) => !this.#isRepeatable([entry]));
    const failure = unknownOutcome(error, unsafe);
    for (const { reject } of unsafe) reject(failure);
    const done = new Set([...unsafe, ...shares.flatMap(({ indexes }) => pick(batch, indexes))]);
    await pauseBeforeRetry(this.#tools.retrying, { error, failures: 1 }, this.#tools.signal);
    return batch.filter((entry) => !done.has(entry));
  }

  /** Whether only its messages without an idempotency key kept the batch from being retried. */
  #mayRetryKeyed({ error }: FailedDelivery, batch: readonly PublishEntry[]): boolean {
    const isRetryable = error.retryable && this.#tools.retrying.policy.attempts > 1;
    return isRetryable && !this.#isRepeatable(batch) && batch.some(isKeyed);
  }

  async #giveUpUnkeyed({ error }: FailedDelivery, batch: readonly PublishEntry[]): Promise<void> {
    for (const entry of batch) if (!isKeyed(entry)) entry.reject(error);
    await pauseBeforeRetry(this.#tools.retrying, { error, failures: 1 }, this.#tools.signal);
  }

  #isRepeatable(batch: readonly PublishEntry[]): boolean {
    return this.#sequence !== undefined || batch.every(isKeyed);
  }

  /** Whether the batch as a whole is too large, and it is safe to send its messages again. */
  #needsSplit({ kind, error }: FailedDelivery, batch: readonly PublishEntry[]): boolean {
    const isSafe = kind === 'refused' || this.#isRepeatable(batch);
    const isTooLarge = error.status === 413 && culprit(error, batch.length) === undefined;
    return isSafe && isTooLarge && batch.length > 1;
  }

  #confirm(
    { shares, isRepeat }: { readonly shares: readonly Share[]; readonly isRepeat: boolean },
    batch: readonly PublishEntry[],
  ): void {
    const expectsNewIds = !isRepeat && this.#sequence?.isContinued();
    for (const { indexes, answer, hasUsedIds } of shares) {
      const entries = pick(batch, indexes);
      const isContested = expectsNewIds && (hasUsedIds || knownByIds(answer) > 0);
      const conflict = isContested ? nameInUse(this.#options.name) : undefined;
      outcomes(entries, answer).forEach((published, index) => {
        const mayBeSkipped = hasUsedIds || published.outcome === 'duplicate';
        if (conflict && mayBeSkipped) entries[index]?.reject(conflict);
        else entries[index]?.resolve(published);
      });
      if (conflict) this.#fail(conflict);
    }
  }

  #fail(error: ClientError): void {
    this.#state = { kind: 'failed', error };
    this.#resetLinger();
    const unsent = this.#buffer.takeAll();
    this.#taken += unsent.length;
    for (const { reject } of unsent) reject(notSent(error));
    this.#buffer.release(unsent);
  }
}

/** The errors of the messages that failed a batch, by index. Only a batch that is safe to repeat gets a refusal after a lost response. */
function culpritsOf(
  { kind, error }: FailedDelivery,
  batch: readonly PublishEntry[],
): ReadonlyMap<number, ClientError> {
  if (error.code === KEY_REUSED) return reuseErrors(error);
  const index = kind === 'refused' ? culprit(error, batch.length) : undefined;
  if (index === undefined) return new Map();
  return new Map([index, ...unroutable(error, batch)].map((one) => [one, error]));
}

/** Whether a message that is sent again may already be stored. */
function mayRepeat(delivery: FailedDelivery | PartialDelivery): boolean {
  if (delivery.kind !== 'partial') return delivery.kind === 'unknown';
  return delivery.isRepeat || delivery.uncertain.length > 0;
}

/** Without `indexes`, the whole batch. */
function pick(
  batch: readonly PublishEntry[],
  indexes: readonly number[] | undefined,
): readonly PublishEntry[] {
  return indexes?.flatMap((index) => batch[index] ?? []) ?? batch;
}

function notSent(cause: ClientError): ClientError {
  return new ClientError(
    `not sent because an earlier request failed (${cause.message}); ` +
      'create a new publisher to resume after the last stored message',
    { code: 'publisher_failed', cause },
  );
}

function nameInUse(name: string | undefined): ClientError {
  return new ClientError(
    `another publisher named ${JSON.stringify(name)} already used these publishing ids, ` +
      'so the messages were not stored; use a unique name',
    { code: 'name_in_use' },
  );
}
