/**
 * Deletes an exchange's evicted and expired deduplication records (PROTOCOL R18). Writers
 * occasionally scan from their own record's hash, which bounds the table to about two items per
 * live record.
 */

import { isKept } from '../../core/exchanges/routing-record.ts';
import type { DeduplicatingExchange } from '../../ports/exchanges.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexValue } from '../shared/attribute.ts';
import type { Item, ItemKey, Table } from '../shared/table.ts';
import { RECORDS_FROM } from '../shared/table-key.ts';
import { scanFrom } from '../shared/table-reads.ts';
import { decodeRecord } from './record-item.ts';

/** A scan costs a request and several read units. */
const RECORDS_PER_SCAN = 32;

export interface NewRecords {
  readonly created: readonly { readonly key: ItemKey }[];
  /** The highest record number. */
  readonly last: number;
  readonly nowMs: number;
}

export async function pruneRecords(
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
    'harmless',
  );
}
