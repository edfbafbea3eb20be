/**
 * Publishes an array of messages as one request. A request that is named or has idempotency keys throughout is retried
 * until every destination succeeds; any other only if nothing can have been stored (SPEC P7, SS5, M12).
 */

import type { Resource } from '../resources/resource.ts';
import { ClientError, invalid } from '../shared/client-error.ts';
import { checkAllOutgoing, type Schema } from '../shared/schema.ts';
import { pauseBeforeRetry, pauseTogether } from '../transport/retry.ts';
import type { ClientRequest } from '../transport/transport.ts';
import { mapBatch } from './batch-place.ts';
import { CallOrder } from './call-order.ts';
import { sendPublish, withoutDeadLetters } from './combine-publishes.ts';
import { encodeIdempotencyKey, isKeyed } from './idempotency.ts';
import { keepingFirst } from './keep-first.ts';
import { type OutgoingMessage, prepareMessage } from './outgoing-message.ts';
import { type BatchEntry, reportPublishWarnings, withEffects } from './publish-batch.ts';

export type OutgoingMessages<Payload = unknown> =
  OutgoingMessage<Payload> | readonly OutgoingMessage<Payload>[];

export interface BatchOptions {
  /** Enables deduplication, so a retry stores only the missing messages. */
  readonly publisher?: string;
  /** The first of consecutive ids. Not needed when every message has a `publishingId`. */
  readonly firstId?: number;
  /** Fences publishers with the same name and a lower epoch (SPEC D11). */
  readonly epoch?: number;
  /** For a named publisher of a stream or super stream: another stream has accepted the messages, so their headers stay as they are. */
  readonly copied?: boolean;
  /** For a named publisher of a stream or super stream: no message is a duplicate by value. */
  readonly keepDuplicates?: boolean;
  /** For a named publisher of a stream or super stream, with no messages: raises its highest id to this value. */
  readonly skipThrough?: number;
  /** Identifies the whole call, of any size: a repeat with this key stores nothing. Its messages cannot have their own. */
  readonly idempotencyKey?: string | number;
  /** A message with a known idempotency key is a duplicate even if it differs from the first. Otherwise the call rejects with `idempotency_key_reused`. */
  readonly keepFirst?: boolean;
  /** Rejects the call with its reason. Messages that have been sent may still be stored. */
  readonly signal?: AbortSignal;
}

/** A message that will be delivered at `due`, and its position in the request. */
export interface DelayedReceipt {
  readonly index: number;
  readonly id: string;
  readonly due: number;
}

interface PublishRequest<Result> {
  readonly messages: OutgoingMessages;
  readonly options: BatchOptions;
  readonly schema?: Schema | undefined;
  readonly query?: ClientRequest['query'];
  /** The request has no condition, and goes to one stream or queue. */
  readonly mayShare?: boolean;
  /** The request can have several destinations, which succeed or fail independently. */
  readonly isRouted?: boolean;
  /** Throws if a 2xx response is incomplete. */
  check(result: Result): void;
}

/** By client, because each call of `stream()` or `queue()` returns a new object. */
const callOrders = new WeakMap<object, CallOrder>();

function callOrderOf(transport: object): CallOrder {
  const order = callOrders.get(transport) ?? new CallOrder();
  callOrders.set(transport, order);
  return order;
}

export async function publishRequest<Result>(
  { tools, path }: Resource,
  { messages, options, schema, query, mayShare, isRouted, check }: PublishRequest<Result>,
): Promise<Result> {
  const { transport, retrying, warn } = tools;
  const given = [messages].flat();
  const prepared = mapBatch(given, (one) => prepareMessage(one)).map((entry, index) =>
    withId(entry, index, options),
  );
  const { entries, requestKey } = placeKey(prepared, options);
  const { publisher, epoch, copied, keepDuplicates, skipThrough } = options;
  const { isRepeatable, pause } = retryRules(entries, options);
  const signal = signalOf(options, tools.signal);
  const call = {
    path: `${path}/messages`,
    query: {
      publisher,
      epoch,
      copied,
      keep_duplicates: keepDuplicates,
      skip_through: skipThrough,
      idempotency_key: requestKey,
      ...query,
    },
    entries,
    signal,
  };
  const combiner = isCombinable(mayShare, call.query) ? tools.combiner : undefined;
  const keeping = { keepFirst: options.keepFirst, isRouted, isRepeatable };
  const send = (isLast: boolean) =>
    keepingFirst((kept) => {
      const whole = { ...call, query: { ...call.query, ...kept } };
      const attempt = isLast ? whole : withoutDeadLetters(whole);
      return combiner?.publish(attempt) ?? sendPublish(transport, attempt);
    }, keeping);
  const turn =
    schema &&
    callOrderOf(transport).turn(
      path,
      checkAllOutgoing(schema, { messages: given, entries: prepared }, warn),
    );
  if (turn !== undefined) await turn;
  let mayBeStored = false;
  for (let failures = 1; ; failures++) {
    const isLast = failures >= retrying.policy.attempts;
    try {
      const result = (await send(isLast)) as Result;
      mayBeStored = true;
      reportPublishWarnings(result, warn);
      check(result);
      return result;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      mayBeStored ||= error.sideEffects === 'possible' || error.code === 'bad_answer';
      const isSafe = isRepeatable || !mayBeStored;
      if (!isSafe || !error.retryable || isLast) throw withEffects(error, mayBeStored);
      await pause(retrying, { error, failures }, signal);
    }
  }
}

/** A name or a key in the query would also cover the messages of other calls. */
function isCombinable(mayShare: boolean | undefined, query: ClientRequest['query']): boolean {
  return mayShare === true && (query?.['publisher'] ?? query?.['idempotency_key']) === undefined;
}

/** The key of a call with one message goes on that message, which means the same and can share a request. */
function placeKey(
  entries: readonly BatchEntry[],
  { idempotencyKey: key }: BatchOptions,
): { readonly entries: readonly BatchEntry[]; readonly requestKey?: string } {
  if (key === undefined) return { entries };
  const idempotencyKey = encodeIdempotencyKey(key);
  if (entries.some(isKeyed))
    throw invalid('idempotencyKey', 'set idempotencyKey on the call or on its messages, not both');
  if (entries.length !== 1) return { entries, requestKey: String(key) };
  return { entries: entries.map((entry) => ({ ...entry, idempotencyKey })) };
}

function retryRules(
  entries: readonly BatchEntry[],
  { publisher, idempotencyKey }: BatchOptions,
): { readonly isRepeatable: boolean; readonly pause: typeof pauseBeforeRetry } {
  const hasKeys = idempotencyKey !== undefined || (entries.length > 0 && entries.every(isKeyed));
  return {
    isRepeatable: hasKeys || publisher !== undefined,
    pause: hasKeys ? pauseTogether : pauseBeforeRetry,
  };
}

function signalOf({ signal }: BatchOptions, clientSignal: AbortSignal): AbortSignal {
  if (signal && typeof signal.throwIfAborted !== 'function')
    throw invalid('signal', 'signal must be an AbortSignal, such as controller.signal');
  return signal ?? clientSignal;
}

function withId(
  entry: BatchEntry,
  index: number,
  { publisher, firstId }: BatchOptions,
): BatchEntry {
  const id = entry.id ?? (firstId === undefined ? undefined : firstId + index);
  if ((id === undefined) !== (publisher === undefined)) {
    throw invalid(
      'publisher',
      'publisher must be set together with either firstId or a publishingId on every message',
    );
  }
  return { ...entry, id };
}
