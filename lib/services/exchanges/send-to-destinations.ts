/**
 * Appends routed messages to each destination's incarnation, or to the delay scope of a delayed exchange. A failure
 * is returned as that destination's outcome and does not affect the others (SPEC X8).
 */

import { assert } from '../../core/assert.ts';
import { isDefaultExchange } from '../../core/dead-letters/target.ts';
import { delayScope } from '../../core/delayed/delayed-message.ts';
import {
  DESTINATIONS_MAX,
  type ExchangeDestination,
  type StreamDestination,
} from '../../core/exchanges/route.ts';
import type { RecordClaim } from '../../core/exchanges/routing-record.ts';
import type { Delay } from '../../core/log/append.ts';
import type { CommitOutcome } from '../../core/log/commit-batch.ts';
import { type Idempotency, idempotencyAmong, type ReusedKey } from '../../core/log/idempotency.ts';
import type { PublisherClaim } from '../../core/log/publisher.ts';
import { publicKind } from '../../core/queues/queue.ts';
import type { Batch } from '../../ports/log-store.ts';
import { StoreError } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { type DelayedReceipt, findAlreadyHeld, type Originals } from '../delayed/already-held.ts';
import { type DelayedBatch, type DueAt, delayMessages } from '../delayed/delay-messages.ts';
import {
  notifyDelayed,
  type PublishResult,
  publishResultOf,
  rejectionError,
} from '../publish/publish-messages.ts';
import { keysReusedInPart } from '../publish/reused-keys.ts';
import { type QueueAppend, withExchange } from '../queues/append-to-queue.ts';
import { appendPublished } from '../queues/publish-to-queue.ts';
import type { LogError } from '../shared/log-error.ts';
import { decodeBatch, encodeBatch, parsePart } from '../shared/record-headers.ts';
import type { BatchCutter } from './routed-batch.ts';

/** Bounds the memory copied for concurrent appends. At least one append always runs. */
const COPIED_BYTES_MAX = 16 * 1024 * 1024;
/** The most destinations of an HTTP request. */
const WAVE_SIZE_MAX = 2 * DESTINATIONS_MAX;

export type SendTarget =
  | ({ readonly kind: 'stream' } & StreamDestination)
  /** A delayed exchange. */
  | ({ readonly kind: 'exchange' } & ExchangeDestination);

export interface DestinationBatch {
  readonly destination: SendTarget;
  /** Ascending indexes in the request. */
  readonly indexes: readonly number[];
  /** Routing records, with indexes that refer to the request. */
  readonly records: readonly RecordClaim[];
}

export type DestinationOutcome =
  | {
      readonly kind: 'stored' | 'duplicate' | 'held';
      readonly published: PublishResult;
      /** With `storesPrefix`, the request indexes of the messages that did not fit. */
      readonly overflow?: readonly number[];
    }
  /** The stream rejected the append. An unchanged retry would be rejected too. */
  | {
      readonly kind: 'rejected';
      readonly reason: LogError;
      /** Set if they are the reason. Their indexes refer to the request. */
      readonly reused?: readonly ReusedKey[];
    }
  /** The store failed. */
  | { readonly kind: 'failed'; readonly error: unknown }
  | { readonly kind: 'gone' }
  /** A concurrent publish changed the routing records. */
  | { readonly kind: 'changed' };

export interface SendOptions {
  readonly cutter: BatchCutter;
  readonly publisher: PublisherClaim | undefined;
  readonly idempotency?: Idempotency | undefined;
  /** When the request came in. */
  readonly nowMs: number;
  /** Due times of delayed messages, by index. */
  readonly dueMs: ReadonlyMap<number, number>;
  /** Whether delays also apply to stream destinations. By default they apply only to exchanges. */
  readonly delaysStreams?: boolean;
  /** Recorded in the copies for queues. */
  readonly exchange?: string;
  /** Also records it in the other copies of AMQP messages. */
  readonly namesExchangeInStreams?: boolean | undefined;
  readonly storesPrefix?: boolean | undefined;
}

/** Outcomes in the order of the destinations. */
export async function sendAll(
  components: Components,
  sendings: readonly DestinationBatch[],
  options: SendOptions,
): Promise<readonly DestinationOutcome[]> {
  const outcomes: DestinationOutcome[] = [];
  for (const wave of wavesOf(sendings, options.cutter)) {
    outcomes.push(...(await Promise.all(wave.map((one) => send(components, one, options)))));
  }
  return outcomes;
}

function wavesOf(
  sendings: readonly DestinationBatch[],
  cutter: BatchCutter,
): readonly DestinationBatch[][] {
  const waves: DestinationBatch[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const sending of sendings) {
    bytes += cutter.copiedBytes(sending.indexes);
    if (bytes > COPIED_BYTES_MAX || waves.at(-1)?.length === WAVE_SIZE_MAX) {
      waves.push([]);
      bytes = cutter.copiedBytes(sending.indexes);
    }
    waves.at(-1)?.push(sending);
  }
  return waves;
}

async function send(
  components: Components,
  sending: DestinationBatch,
  options: SendOptions,
): Promise<DestinationOutcome> {
  const { publisher, nowMs } = options;
  const { indexes, records } = sending;
  const idempotency = idempotencyAt(sending, options);
  const { batch, delays, target } = prepared(components, sending, { ...options, idempotency });
  const own = publisher && { ...publisher, ids: idsOf(publisher, indexes) };
  const kind = publicKind(sending.destination);
  try {
    const append = {
      ...target,
      batch: routedBatch(batch, kind === 'queue', options),
      timeMs: nowMs,
      ...(delays.length > 0 && { delays }),
      ...(own && { publisher: own }),
      ...(idempotency && { idempotency }),
      ...(records.length > 0 && { records: reindexed(indexes, records) }),
    };
    const { outcome, count } =
      kind === 'queue'
        ? await appendPublished(components, append, {
            origin: 'publish',
            storesPrefix: options.storesPrefix,
          })
        : { outcome: await components.appends.submit(append), count: batch.count };
    if (options.storesPrefix && outcome.kind === 'reject' && outcome.code === 'too_many_messages')
      return await sendInHalves(components, sending, options);
    const request = { stream: target.stream, ...(own && { publisher: own }) };
    const duplicates = outcome.kind === 'reject' ? undefined : outcome.byValue;
    const originals = duplicates && (await findAlreadyHeld(components, append, duplicates));
    const result = destinationOutcome(outcome, {
      request,
      delays,
      idempotency,
      sending,
      originals,
    });
    if (!('published' in result)) return result;
    notifyDelayed(components, result.published);
    return count < batch.count ? { ...result, overflow: indexes.slice(count) } : result;
  } catch (error) {
    return { kind: 'failed', error };
  }
}

function idempotencyAt(
  { destination, indexes }: DestinationBatch,
  { idempotency, cutter }: SendOptions,
): Idempotency | undefined {
  if (idempotency?.kind !== 'request') return idempotencyAmong(idempotency, indexes);
  const isWholeBatch =
    destination.kind === 'exchange' && cutter.count > 1 && indexes.length === cutter.count;
  return isWholeBatch ? { ...idempotency, isWholeBatch } : idempotency;
}

/** For a large deduplication cache. The caller cannot split the request, because other destinations have stored it. */
async function sendInHalves(
  components: Components,
  { destination, indexes, records }: DestinationBatch,
  options: SendOptions,
): Promise<DestinationOutcome> {
  const sendPart = (part: readonly number[]) =>
    send(
      components,
      { destination, indexes: part, records: records.filter(({ index }) => part.includes(index)) },
      options,
    );
  const rest = indexes.slice(indexes.length >> 1);
  const first = await sendPart(indexes.slice(0, -rest.length));
  if (!('published' in first)) return first;
  if (first.overflow) return { ...first, overflow: [...first.overflow, ...rest] };
  const second = await sendPart(rest);
  return second.kind === 'rejected' && second.reason.code === 'queue_full'
    ? { ...first, overflow: rest }
    : second;
}

/** The destinations of one kind that get a whole batch share one copy of it. */
const queueBatches = new WeakMap<SendOptions, WeakMap<Batch, Batch>>();
const streamBatches = new WeakMap<SendOptions, WeakMap<Batch, Batch>>();

function routedBatch(batch: Batch, isQueue: boolean, options: SendOptions): Batch {
  const { exchange = '', namesExchangeInStreams } = options;
  if (isDefaultExchange(exchange) || !(isQueue || namesExchangeInStreams)) return batch;
  const cache = isQueue ? queueBatches : streamBatches;
  const batches = cache.get(options) ?? new WeakMap<Batch, Batch>();
  const routed = batches.get(batch) ?? (isQueue ? withExchange : withAmqpExchange)(batch, exchange);
  cache.set(options, batches.set(batch, routed));
  return routed;
}

/** Binary readers of a stream do not know a record's own `exchange` (SPEC AM8). */
function withAmqpExchange(batch: Batch, exchange: string): Batch {
  const records = decodeBatch(batch).map((record) => {
    const { amqp, ...rest } = parsePart(record.properties);
    if (amqp === undefined) return record;
    const properties = Buffer.from(JSON.stringify({ ...rest, amqp: { ...amqp, exchange } }));
    return { ...record, properties };
  });
  return encodeBatch(records, batch.jsonChecked);
}

interface Prepared extends DelayedBatch {
  readonly target: Pick<QueueAppend, 'stream' | 'ifStreamId' | 'heldFor'>;
}

function prepared(
  { delayedIds: ids }: Components,
  { destination, indexes }: DestinationBatch,
  { cutter, nowMs, dueMs, idempotency, delaysStreams = false }: SendOptions,
): Prepared {
  const batch = cutter.cut(indexes);
  if (destination.kind === 'stream') {
    const target = { stream: destination.name, ifStreamId: destination.id };
    const held = delaysStreams ? dueAmong(indexes, dueMs) : [];
    return {
      ...delayMessages(batch, held, { nowMs, ids, idempotency, removesHeader: false }),
      target,
    };
  }
  const { name, id } = destination;
  const place = delayScope(id);
  const held = indexes.map((at, index) => ({ index, dueMs: dueMs.get(at) ?? nowMs }));
  return {
    ...delayMessages(batch, held, { nowMs, ids, idempotency, removesHeader: true }),
    target: { stream: place.name, ifStreamId: place.id, heldFor: { name, id } },
  };
}

/** Returns indexes relative to the destination's batch. */
function dueAmong(
  indexes: readonly number[],
  dueMs: ReadonlyMap<number, number>,
): readonly DueAt[] {
  return indexes.flatMap((at, index) => {
    const due = dueMs.get(at);
    return due === undefined ? [] : [{ index, dueMs: due }];
  });
}

function reindexed(
  indexes: readonly number[],
  records: readonly RecordClaim[],
): readonly RecordClaim[] {
  return records.map((claim) => ({ ...claim, index: indexes.indexOf(claim.index) }));
}

function idsOf({ ids }: PublisherClaim, indexes: readonly number[]): readonly number[] {
  return indexes.map((index) => {
    const id = ids[index];
    assert(id !== undefined, () => `message ${index} of a named publish has no id`);
    return id;
  });
}

interface Sent {
  readonly request: Parameters<typeof rejectionError>[1];
  readonly delays: readonly Delay[];
  readonly idempotency: Idempotency | undefined;
  readonly sending: DestinationBatch;
  readonly originals: Originals | undefined;
}

function destinationOutcome(
  outcome: CommitOutcome,
  { request, delays, idempotency, sending, originals }: Sent,
): DestinationOutcome {
  if (outcome.kind !== 'reject') {
    const published = publishResultOf(outcome, delays, idempotency);
    // Map indexes in the destination's batch back to the request.
    const inRequest = ({ index, id }: DelayedReceipt) => ({
      index: sending.indexes[index] ?? index,
      id,
    });
    const receipts = {
      held: published.held.map(inRequest),
      alreadyHeld: originals?.alreadyHeld?.map(inRequest) ?? [],
    };
    return { kind: outcome.kind, published: { ...published, ...originals, ...receipts } };
  }
  if (outcome.code === 'stream_not_found') return { kind: 'gone' };
  if (outcome.code === 'record_changed') return { kind: 'changed' };
  if (outcome.code === 'idempotency_key_reused') return refusedKeys(outcome.reused, sending);
  const { code } = outcome;
  // The error must name the message's index in the client's request.
  const placed =
    code === 'invalid_request'
      ? { ...outcome, index: sending.indexes[outcome.index] ?? outcome.index }
      : outcome;
  return { kind: 'rejected', reason: rejectionError(placed, request) };
}

function refusedKeys(own: readonly ReusedKey[], { indexes }: DestinationBatch): DestinationOutcome {
  const reused = own.map((one) =>
    one.index === undefined ? one : { ...one, index: indexes[one.index] ?? one.index },
  );
  return { kind: 'rejected', reason: keysReusedInPart(reused), reused };
}

/** Prefers a failure that may have had side effects. */
export function worstFailure(failures: readonly unknown[]): unknown {
  const isPossible = (error: unknown) =>
    !(error instanceof StoreError) || error.sideEffects === 'possible';
  return failures.find(isPossible) ?? failures[0];
}
