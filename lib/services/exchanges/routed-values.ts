/**
 * Extracts deduplication values for an exchange and loads their routing records (SPEC M1-M5). A lead is the first
 * message in the request with a given value.
 */

import type { StreamDestination } from '../../core/exchanges/route.ts';
import { ROUTED_VALUES_MAX, type RoutingRecord } from '../../core/exchanges/routing-record.ts';
import type { Deduplication, OwnValue } from '../../core/log/deduplication.ts';
import { messageValue } from '../../core/log/message-value.ts';
import type { DeduplicatingExchange } from '../../ports/exchanges.ts';
import type { Batch } from '../../ports/log-store.ts';
import { headerTexts } from '../../wire/header-texts.ts';
import { decodeRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import type { Components } from '../components.ts';
import { invalid, LogError } from '../shared/log-error.ts';

export interface RoutedValue extends OwnValue {
  /** The id to use if this request creates the routing record. */
  readonly rid: string;
}

export interface RequestValues {
  /** By message index. */
  readonly leads: ReadonlyMap<number, RoutedValue>;
  /** Indexes of messages that repeat an earlier value. They are not routed. */
  readonly repeats: ReadonlySet<number>;
}

export const NO_REQUEST_VALUES: RequestValues = { leads: new Map(), repeats: new Set() };

export function requestValues(
  { random }: Components,
  batch: Batch,
  { header }: Deduplication,
): RequestValues {
  const leads = new Map<number, RoutedValue>();
  const repeats = new Set<number>();
  const seen = new Set<string>();
  for (const [index, own] of ownValues(batch, header)) {
    if (seen.has(own.value)) repeats.add(index);
    else leads.set(index, { ...own, rid: random.hex128() });
    seen.add(own.value);
  }
  const [limit, actual] = [ROUTED_VALUES_MAX, leads.size + repeats.size];
  if (actual <= limit) return { leads, repeats };
  const message = `a request to a deduplicating exchange can contain at most ${limit} messages with a deduplication value, not ${actual}; split it`;
  throw new LogError(message, { code: 'too_many_messages', details: { limit, actual } });
}

function* ownValues(
  { records, count }: Batch,
  header: string,
): Generator<readonly [index: number, own: OwnValue]> {
  const reader = new VarintReader(records);
  for (let index = 0; index < count; index++) {
    const read = messageValue({ record: decodeRecord(reader), index, count }, header, headerTexts);
    const place = `messages[${index}]`;
    if (read.kind === 'reject') throw invalid(`${place}.${read.field}`, `${place}: ${read.reason}`);
    if (read.kind === 'ok') yield [index, read.own];
  }
}

/** A lead and its destinations under the current bindings. */
export interface RoutedLead {
  readonly index: number;
  readonly own: RoutedValue;
  readonly destinations: readonly StreamDestination[];
}

export interface RecordedLead extends RoutedLead {
  /** Undefined if the message is unroutable and has no earlier record. */
  readonly record: RoutingRecord | undefined;
}

/** Undefined when the exchange is gone. */
export async function recordLeads(
  { exchanges, clock }: Components,
  exchange: DeduplicatingExchange,
  leads: readonly RoutedLead[],
): Promise<readonly RecordedLead[] | undefined> {
  if (leads.length === 0) return [];
  const valueAttempts = leads.map(({ own, destinations }) => ({ ...own, destinations }));
  const records = await exchanges.recordValues(exchange, valueAttempts, clock.nowMs());
  return records && leads.map((lead, at) => ({ ...lead, record: records[at] }));
}
