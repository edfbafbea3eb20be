/**
 * Records deduplication values for an exchange (PROTOCOL R18): reads existing records, allocates
 * numbers for new ones and writes them conditionally. After a conflict, the winner's record is read
 * and evaluated.
 */
import {
  isKept,
  planRecord,
  type RoutingRecord,
  type ValueAttempt,
} from '../../../core/exchanges/routing-record.ts';
import type { DeduplicatingExchange } from '../../../ports/exchanges.ts';
import { type StoreError, unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexValue, numberOf, numberValue } from '../shared/attribute.ts';
import type { Item, ItemKey, Table } from '../shared/table.ts';
import { RECORDS_FROM, recordCounterKey } from '../shared/table-key.ts';
import { scanFrom } from '../shared/table-reads.ts';
import { decodeRecord, keyOfRecord, putRecord } from './record-item.ts';

const ATTEMPTS_MAX = 16;

const COUNTER = '!';

interface RecordRequest {
  readonly exchange: DeduplicatingExchange;
  readonly nowMs: number;
}

interface PendingRecord {
  readonly attempt: ValueAttempt;
  readonly key: ItemKey;
  readonly before: RoutingRecord | undefined;
}

export async function recordValues(
  context: AwsContext,
  request: RecordRequest,
  attempts: readonly ValueAttempt[],
): Promise<readonly (RoutingRecord | undefined)[]> {
  const found = new Map<ValueAttempt, RoutingRecord | undefined>();
  let open = attempts;
  for (let count = 0; open.length > 0; count++) {
    if (count === ATTEMPTS_MAX) throw changedTooOften();
    const batch = await recordOnce(context, request, open);
    for (const [attempt, record] of batch) found.set(attempt, record);
    open = open.filter((attempt) => !found.has(attempt));
  }
  return attempts.map((attempt) => found.get(attempt));
}

/** Omits the values that conflicted. */
async function recordOnce(
  context: AwsContext,
  request: RecordRequest,
  attempts: readonly ValueAttempt[],
): Promise<readonly (readonly [ValueAttempt, RoutingRecord | undefined])[]> {
  const { exchangeId, deduplication: settings } = request.exchange;
  const items = await readItems(context.table, request, attempts);
  const count = countOf(items.get(COUNTER));
  const existing: [ValueAttempt, RoutingRecord | undefined][] = [];
  const created: PendingRecord[] = [];
  for (const attempt of attempts) {
    const key = keyOfRecord(exchangeId, attempt.value);
    const item = items.get(key.s);
    const before = item && decodeRecord(item);
    const plan = planRecord(before, attempt, { settings, count, nowMs: request.nowMs });
    if (plan.kind === 'created') created.push({ attempt, key, before });
    else existing.push([attempt, plan.kind === 'existing' ? plan.record : undefined]);
  }
  return created.length === 0
    ? existing
    : [...existing, ...(await makeRecords(context, request, created))];
}

async function readItems(
  table: Table,
  { exchange: { exchangeId } }: RecordRequest,
  attempts: readonly ValueAttempt[],
): Promise<ReadonlyMap<string, Item>> {
  const keys = attempts.map(({ value }) => keyOfRecord(exchangeId, value));
  const items = await table.getMany([...keys, recordCounterKey(exchangeId)]);
  return new Map(
    items.flatMap((item) => (item['s'] && 'S' in item['s'] ? [[item['s'].S, item]] : [])),
  );
}

function countOf(item: Item | undefined): number {
  return item === undefined ? 0 : numberOf(item, 'c');
}

/** Numbers lost to conflicts are not reused, which slightly shrinks the effective cache. */
async function makeRecords(
  context: AwsContext,
  { exchange, nowMs }: RecordRequest,
  created: readonly PendingRecord[],
): Promise<readonly (readonly [ValueAttempt, RoutingRecord])[]> {
  const { deduplication: settings } = exchange;
  const before = (await allocateNumbers(context.table, exchange, created.length)) - created.length;
  const put = created.map(async ({ attempt, key, before: previous }, at) => {
    // The decision to replace the old record is already made, so plan as if it were absent.
    const plan = planRecord(undefined, attempt, { settings, count: before + at, nowMs });
    if (plan.kind !== 'created') return [];
    const result = await context.table.put(putRecord(key, plan.record, previous), 'orphan');
    return result.kind === 'done' ? [[attempt, plan.record] as const] : [];
  });
  const done = (await Promise.all(put)).flat();
  await pruneRecords(context, exchange, { last: before + created.length, created, nowMs });
  return done;
}

async function allocateNumbers(
  table: Table,
  { exchangeId }: DeduplicatingExchange,
  count: number,
): Promise<number> {
  const result = await table.update(
    {
      key: recordCounterKey(exchangeId),
      update: 'ADD #c :count',
      values: { ':count': numberValue(count) },
    },
    'hint',
  );
  return countOf(result.item);
}

function changedTooOften(): StoreError {
  return unavailableError(
    `deduplication conflicted with other publishes ${ATTEMPTS_MAX} times; retry the request`,
  );
}

/** A scan costs a request and several read units. */
const RECORDS_PER_SCAN = 32;

export interface NewRecords {
  readonly created: readonly { readonly key: ItemKey }[];
  /** The highest record number. */
  readonly last: number;
  readonly nowMs: number;
}

/**
 * Deletes an exchange's evicted and expired deduplication records (PROTOCOL R18). Writers occasionally scan from
 * their own record's hash, which bounds the table to about two items per live record.
 */
async function pruneRecords(
  { table, telemetry }: AwsContext,
  { exchangeId, deduplication: settings }: DeduplicatingExchange,
  { created, last, nowMs }: NewRecords,
): Promise<void> {
  const [first] = created;
  const isDue =
    Math.floor(last / RECORDS_PER_SCAN) > Math.floor((last - created.length) / RECORDS_PER_SCAN);
  if (first === undefined || !isDue) return;
  try {
    const limit = 2 * Math.max(RECORDS_PER_SCAN, created.length);
    const items = await scanFrom(table, first.key, { limit, first: RECORDS_FROM });
    const evicted = items.filter(
      (item) => !isKept(decodeRecord(item), { settings, count: last, nowMs }),
    );
    await Promise.all(evicted.map((item) => remove(table, first.key.k, item)));
  } catch (error) {
    // A later scan finds the leftovers.
    telemetry.error('removing_records_failed', { exchange_id: exchangeId, error });
  }
}

/** The condition spares a record that was replaced. */
async function remove(table: Table, k: string, item: Item): Promise<void> {
  const s = item['s'] && 'S' in item['s'] ? item['s'].S : '';
  await table.delete(
    {
      key: { k, s },
      condition: '#r = :rid',
      values: { ':rid': hexValue(decodeRecord(item).rid) },
    },
    'obsolete',
  );
}
