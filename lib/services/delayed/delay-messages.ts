/**
 * Computes due times and prepares the records of delayed messages at publish time (SPEC L2-L4, L7). One invalid delay
 * rejects the whole request.
 */

import { assert } from '../../core/assert.ts';
import { DELAY_HEADER, planDue, type RequestedDelay } from '../../core/delayed/delay.ts';
import { DELAYED_ITEMS_MAX } from '../../core/delayed/delayed-message.ts';
import type { Delay } from '../../core/log/append.ts';
import type { Idempotency } from '../../core/log/idempotency.ts';
import type { Batch } from '../../ports/log-store.ts';
import { decodeRecord, encodeRecords, recordBytes, type WireRecord } from '../../wire/record.ts';
import { recordsAt, replaceRecords } from '../../wire/record-list.ts';
import { VarintReader } from '../../wire/varint.ts';
import { invalid, LogError } from '../shared/log-error.ts';
import { withoutHeaders } from '../shared/record-headers.ts';
import { type DelayedIds, keyTag } from './delayed-ids.ts';

/** A message's requested delay. `field` is its path, for error messages. */
export interface DelayRequest {
  /** Index in the request. */
  readonly index: number;
  readonly delay: RequestedDelay;
  readonly field: string;
}

export interface DueAt {
  readonly index: number;
  readonly dueMs: number;
}

/** Omits messages that are already due. */
export function planDelays(requests: readonly DelayRequest[], nowMs: number): readonly DueAt[] {
  return requests.flatMap(({ index, delay, field }): readonly DueAt[] => {
    const planned = planDue(delay, nowMs);
    if (planned.kind === 'reject') throw invalid(field, `${field}: ${planned.reason}`);
    return planned.dueMs === undefined ? [] : [{ index, dueMs: planned.dueMs }];
  });
}

/** Applies to requests whose deduplication values an exchange records (SPEC L13). */
export function checkDelayedCount(actual: number): void {
  if (actual <= DELAYED_ITEMS_MAX) return;
  throw new LogError(
    `a request to a deduplicating exchange can contain at most ${DELAYED_ITEMS_MAX} delayed messages and deduplication values together, not ${actual}; split it`,
    { code: 'too_many_delayed', details: { limit: DELAYED_ITEMS_MAX, actual } },
  );
}

export interface DelayOptions {
  readonly nowMs: number;
  readonly ids: DelayedIds;
  readonly idempotency?: Idempotency | undefined;
  /** Exchanges remove `x-delay`, so that a later exchange does not delay the message again (SPEC L8). */
  readonly removesHeader: boolean;
}

export interface DelayedBatch {
  /** Contains the delayed records in the form in which they will be released. */
  readonly batch: Batch;
  readonly delays: readonly Delay[];
}

/** Indexes refer to the batch and must be ascending. */
export function delayMessages(
  batch: Batch,
  held: readonly DueAt[],
  { nowMs, ids, idempotency, removesHeader }: DelayOptions,
): DelayedBatch {
  if (held.length === 0) return { batch, delays: [] };
  const indexes = held.map(({ index }) => index);
  const changed = recordsAt(batch.records, indexes).map((bytes) => {
    const record = decodeRecord(new VarintReader(bytes));
    return stamped(removesHeader ? withoutHeaders(record, DELAY_NAMES) : record, nowMs);
  });
  const delays = held.map(({ index, dueMs }, at) => {
    const record = changed[at];
    assert(record !== undefined, 'a delayed message has no record');
    return {
      index,
      id: ids.mint(dueMs, nowMs, keyTag(idempotency, index)),
      bytes: recordBytes(record),
    };
  });
  const replaced = changed.map((record) => encodeRecords([record]));
  return { batch: { ...batch, ...replaceRecords(batch, indexes, replaced) }, delays };
}

/** Records the arrival time in a property, because the timestamp will be the release time (SPEC L7). */
function stamped(record: WireRecord, nowMs: number): WireRecord {
  const existing: unknown = record.properties
    ? JSON.parse(Buffer.from(record.properties).toString())
    : {};
  const properties = { ...(existing as object), ingested_at: nowMs };
  return { ...record, properties: Buffer.from(JSON.stringify(properties)) };
}

const DELAY_NAMES: ReadonlySet<string> = new Set([DELAY_HEADER]);
