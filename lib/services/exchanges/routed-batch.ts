/**
 * Decodes a batch for routing and splits it by destination. An invalid message rejects the request before anything is
 * stored (SPEC X1, X4, X11).
 */

import { routingKeyError } from '../../core/exchanges/binding.ts';
import {
  type DelayVerdict,
  NOT_DELAYED,
  type RoutedMessage,
} from '../../core/exchanges/compiled-exchange.ts';
import { RoutedHeaders } from '../../core/exchanges/headers-matcher.ts';
import { routingKeys } from '../../core/exchanges/route.ts';
import { quote } from '../../core/quote.ts';
import type { Batch } from '../../ports/log-store.ts';
import { decodeRecord, skipRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { invalid } from '../shared/log-error.ts';

/** Twice the destination limit of a message (SPEC X11). */
export const ROUTING_KEYS_MAX = 1_000;

/** A substring of both `CC` and `BCC`. */
const COPIES = 'CC';

const decoder = new TextDecoder();

/** Decides whether a delayed exchange delays a message. */
export type DelayResolver = (index: number, headers: RoutedHeaders) => DelayVerdict;

/** A released message is never delayed again (SPEC L8). */
export const NEVER_DELAY: DelayResolver = () => NOT_DELAYED;

/** Decodes lazily, because a batch can have 10,000 messages. */
export function* routedMessages(
  { records, count }: Pick<Batch, 'records' | 'count'>,
  holding: DelayResolver,
): Generator<RoutedMessage> {
  const reader = new VarintReader(records);
  for (let index = 0; index < count; index++) {
    const { key, routingKey, headers, properties } = decodeRecord(reader);
    const text = headers && decoder.decode(headers);
    const routed = new RoutedHeaders(text);
    const keys = keysOf(
      decoder.decode(routingKey),
      { headers: routed, text },
      `messages[${index}]`,
    );
    yield { key, keys, headers: routed, properties, hold: () => holding(index, routed) };
  }
}

function keysOf(
  routingKey: string,
  { headers, text }: { readonly headers: RoutedHeaders; readonly text: string | undefined },
  place: string,
): readonly string[] {
  checkKey(routingKey, `${place}.routing_key`);
  if (text === undefined || !mayHaveCopies(text)) return [routingKey];
  const copies = [...copiesIn(headers, 'CC', place), ...copiesIn(headers, 'BCC', place)];
  const keys = routingKeys(routingKey, copies);
  if (keys.length <= ROUTING_KEYS_MAX) return keys;
  const field = `${place}.headers.CC`;
  throw invalid(
    field,
    `${field}, BCC and the routing key can have at most ${ROUTING_KEYS_MAX} keys in total`,
  );
}

function mayHaveCopies(headers: string): boolean {
  return headers.includes(COPIES) || headers.includes('\\');
}

function copiesIn(headers: RoutedHeaders, name: string, place: string): readonly string[] {
  const value = headers.valueOf(name);
  if (!Array.isArray(value)) return [];
  return value.map((key: unknown, at) => {
    const field = `${place}.headers.${name}[${at}]`;
    if (typeof key !== 'string') throw invalid(field, `${field} must be a string`);
    checkKey(key, field);
    return key;
  });
}

function checkKey(key: string, field: string): void {
  const error = routingKeyError(key);
  if (error !== undefined) throw invalid(field, `${field} ${quote(key)} ${error}`);
}

/** Builds smaller batches from ascending message indexes. */
export class BatchCutter {
  readonly #batch: Batch;
  #bounds: readonly number[] | undefined;

  constructor(batch: Batch) {
    this.#batch = batch;
  }

  /** The number of messages in the whole batch. */
  get count(): number {
    return this.#batch.count;
  }

  /** The additional memory that `cut` would allocate. */
  copiedBytes(indexes: readonly number[]): number {
    if (indexes.length === this.#batch.count) return 0;
    const bounds = this.#boundaries();
    return indexes.reduce((sum, at) => sum + (bounds[at + 1] ?? 0) - (bounds[at] ?? 0), 0);
  }

  cut(indexes: readonly number[]): Batch {
    const { records, count, jsonChecked } = this.#batch;
    if (indexes.length === count) return this.#batch;
    const bounds = this.#boundaries();
    const parts = indexes.map((at) => records.subarray(bounds[at], bounds[at + 1]));
    const own = Buffer.concat(parts);
    return { count: indexes.length, records: own, bytes: logicalBytes(own), jsonChecked };
  }

  /** Where each record begins, and the last one ends. */
  #boundaries(): readonly number[] {
    this.#bounds ??= boundariesOf(this.#batch);
    return this.#bounds;
  }
}

function boundariesOf({ records, count }: Batch): readonly number[] {
  const reader = new VarintReader(records);
  const bounds = [0];
  for (let index = 0; index < count; index++) {
    skipRecord(reader);
    bounds.push(reader.position);
  }
  return bounds;
}

function logicalBytes(records: Uint8Array): number {
  const reader = new VarintReader(records);
  let bytes = 0;
  while (reader.position < records.length) bytes += skipRecord(reader);
  return bytes;
}
