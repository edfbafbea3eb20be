/**
 * An exchange's deduplication records (PROTOCOL R18), one item per value: r record id, n number, c
 * creation time, x expiry, d destinations (name to id), o destinations already delivered to. Item
 * `!` holds the highest number in c.
 */

import type { ExchangeId } from '../../../core/exchanges/exchange.ts';
import type { StreamDestination } from '../../../core/exchanges/route.ts';
import type { RecordClaim, RoutingRecord } from '../../../core/exchanges/routing-record.ts';
import { streamId } from '../../../core/log/ids.ts';
import {
  asHex,
  hexValue,
  mapOf,
  mapValue,
  numberOf,
  numberValue,
  textValue,
} from '../shared/attribute.ts';
import type {
  Attribute,
  Item,
  ItemKey,
  PutRequest,
  Table,
  TransactionStep,
  UpdateRequest,
} from '../shared/table.ts';
import { recordKey } from '../shared/table-key.ts';
import { valueHash } from '../values/legacy-ring.ts';

/** The mark of a stream that already had the message. A commit stores its witness instead. */
const DELIVERED = numberValue(1);

export function keyOfRecord(exchangeId: ExchangeId, value: string): ItemKey {
  return recordKey(exchangeId, valueHash(value).key);
}

export function decodeRecord(item: Item): RoutingRecord {
  const names = mapOf(item, 'd');
  const taken = mapOf(item, 'o');
  const destinations = Object.entries(names).map(([name, id]) => ({
    name: name as StreamDestination['name'],
    id: streamId(asHex(id, () => `destination ${name}`)),
  }));
  const { r } = item;
  return {
    rid: asHex(r, () => 'the id of a record'),
    number: numberOf(item, 'n'),
    startedMs: numberOf(item, 'c'),
    expiresMs: numberOf(item, 'x'),
    destinations,
    taken: new Set(destinations.flatMap(({ name, id }) => (name in taken ? [id] : []))),
  };
}

/** Replaces a record only if neither its id nor its deliveries changed since the read. */
export function putRecord(
  key: ItemKey,
  record: RoutingRecord,
  before: RoutingRecord | undefined,
): PutRequest {
  const destinations = record.destinations.map(({ name, id }) => [name, hexValue(id)] as const);
  const item = {
    k: textValue(key.k),
    s: textValue(key.s),
    r: hexValue(record.rid),
    n: numberValue(record.number),
    c: numberValue(record.startedMs),
    x: numberValue(record.expiresMs),
    d: mapValue(Object.fromEntries(destinations)),
    o: mapValue({}),
  };
  if (before === undefined) return { item, condition: 'attribute_not_exists(#k)' };
  return {
    item,
    condition: '#r = :before AND size(#o) = :taken',
    values: { ':before': hexValue(before.rid), ':taken': numberValue(before.taken.size) },
  };
}

/** Marks the stream as delivered, at most once per record. */
function markDelivered(
  { exchangeId, value, rid }: RecordClaim,
  stream: StreamDestination['name'],
  mark: Attribute = DELIVERED,
): UpdateRequest {
  return {
    key: keyOfRecord(exchangeId, value),
    update: 'SET #o.#to = :hasIt',
    condition: '#r = :rid AND attribute_not_exists(#o.#to)',
    names: { '#to': stream },
    values: { ':hasIt': mark, ':rid': hexValue(rid) },
  };
}

export function markDeliveredSteps(
  stream: StreamDestination['name'],
  claims: readonly RecordClaim[],
  witness: Attribute,
): readonly TransactionStep[] {
  return claims.map((claim) => ({ kind: 'update', ...markDelivered(claim, stream, witness) }));
}

/** Marks deliveries that the stream deduplicated. A failed condition means it is already done. */
export async function markDuplicatesDelivered(
  table: Table,
  stream: StreamDestination['name'],
  claims: readonly RecordClaim[],
): Promise<void> {
  await Promise.all(claims.map((claim) => table.update(markDelivered(claim, stream), 'orphan')));
}
