/**
 * Delivery rows (PROTOCOL R15), stored in the group's partition and sorted by class and lowest
 * offset. Attribute c is the encoded row. Every write is conditional on the value that was read.
 */

import { assert } from '../../../core/assert.ts';
import {
  classOf,
  type DeliveryRow,
  KEY_RETRIES_FROM,
  rowOffset,
} from '../../../core/groups/delivery-row.ts';
import type { GroupId } from '../../../core/groups/group.ts';
import { type RowChange, rowKey } from '../../../core/groups/group-change.ts';
import type { RowQuery } from '../../../ports/groups.ts';
import { decoded, unavailableError } from '../../../ports/store-error.ts';
import { decodeRow, encodeRow, keyPositionOf, packFields } from '../../format/stored-row.ts';
import { timeText } from '../maintenance/due-work.ts';
import { bytesOf, bytesValue, textOf, textValue } from '../shared/attribute.ts';
import type { Item, ItemKey, TransactionStep } from '../shared/table.ts';
import {
  DUE_INDEX,
  groupPartition,
  hotKey,
  offsetSortKey,
  rowSortKey,
  rowsEnd,
} from '../shared/table-key.ts';
import { queryPages } from '../shared/table-reads.ts';
import { awaitTracked, loadAnchor, type TableContext } from '../shared/transaction-visibility.ts';
import { rowsVersionOf } from './hot-item.ts';

const ATOMIC_ATTEMPTS_MAX = 32;

export type RowStep = Extract<TransactionStep, { kind: 'put' | 'delete' }>;

export function rowItemKey(id: GroupId, row: DeliveryRow): ItemKey {
  return { k: groupPartition(id), s: rowSortKey(classOf(row), rowOffset(row)) };
}

export function decodeRowItem(item: Item): DeliveryRow {
  const label = `row ${textOf(item, 'k')} ${textOf(item, 's')}`;
  return decoded(label, () => decodeRow(bytesOf(item, 'c'), label));
}

/** A parked row has a copy in the index by due time. The row's condition covers both. */
export function rowSteps(id: GroupId, change: RowChange): readonly RowStep[] {
  const k = groupPartition(id);
  const { before, after } = change;
  const [removed, added] = [before, after].map((row) => row?.isParked && indexKeyOf(row));
  const steps = [rowStep(id, change)];
  if (removed && removed !== added) steps.push({ kind: 'delete', key: { k, s: removed } });
  if (added && after)
    steps.push({
      kind: 'put',
      item: { k: textValue(k), s: textValue(added), c: bytesValue(encodeRow(after)) },
    });
  return steps;
}

function indexKeyOf(row: DeliveryRow): string {
  const position = keyPositionOf(row);
  const ofKey = position === undefined ? '' : timeText(position);
  return DUE_INDEX + ofKey + timeText(packFields(row).dueMs) + offsetSortKey(rowOffset(row));
}

function rowStep(id: GroupId, { before, after }: RowChange): RowStep {
  if (after === undefined) {
    assert(before !== undefined, 'a row change needs a before or an after');
    return { kind: 'delete', key: rowItemKey(id, before), ...ifUnchanged(before) };
  }
  const { k, s } = rowItemKey(id, after);
  const item = { k: textValue(k), s: textValue(s), c: bytesValue(encodeRow(after)) };
  if (before === undefined) return { kind: 'put', item, condition: 'attribute_not_exists(#k)' };
  assert(rowKey(before) === rowKey(after), 'a row change must keep its key');
  return { kind: 'put', item, ...ifUnchanged(before) };
}

function ifUnchanged(row: DeliveryRow) {
  return { condition: '#c = :row', values: { ':row': bytesValue(encodeRow(row)) } };
}

interface Anchored {
  /** The hot item, if the caller has read it. The rows are at least as new. */
  readonly anchor?: Item | undefined;
}

export async function loadRows(
  context: TableContext,
  id: GroupId,
  { kind, from, limit, isAtomic = false, anchor }: RowQuery & Anchored,
): Promise<readonly DeliveryRow[]> {
  return await queryRows(context, id, {
    from: rowSortKey(kind, from),
    to: rowsEnd(kind),
    limit,
    isAtomic,
    anchor,
  });
}

export async function loadDueRows(
  context: TableContext,
  id: GroupId,
  { limit, fromMs, anchor }: Anchored & { readonly limit: number; readonly fromMs: number },
): Promise<readonly DeliveryRow[]> {
  return await queryRows(context, id, {
    from: DUE_INDEX + timeText(fromMs),
    to: `${DUE_INDEX}~`,
    limit,
    anchor,
  });
}

export async function loadLastRetries(
  context: TableContext,
  id: GroupId,
  { limit, hash, anchor }: Anchored & { readonly limit: number; readonly hash: number },
): Promise<readonly DeliveryRow[]> {
  const from = DUE_INDEX + timeText(KEY_RETRIES_FROM + hash);
  return await queryRows(context, id, { from, to: `${from}~`, descending: true, limit, anchor });
}

interface KeyRange extends Anchored, Pick<RowQuery, 'limit' | 'isAtomic'> {
  readonly from: string;
  readonly to: string;
  readonly descending?: boolean;
}

async function queryRows(
  context: TableContext,
  id: GroupId,
  { limit, isAtomic, anchor, ...range }: KeyRange,
): Promise<readonly DeliveryRow[]> {
  if (anchor) await awaitTracked(context, anchor);
  let before = anchor ?? (await loadAnchor(context, hotKey(id)));
  for (let attempt = 0; attempt < ATOMIC_ATTEMPTS_MAX; attempt++) {
    const rows: DeliveryRow[] = [];
    for await (const items of queryPages(
      context.table,
      { k: groupPartition(id), ...range },
      () => limit - rows.length,
    ))
      rows.push(...items.map(decodeRowItem));
    if (!isAtomic) return rows;
    // A plain read could still show the hot item as it was before a transaction whose rows are visible.
    const [after] = await context.table.transactGet([hotKey(id)]);
    if (rowsVersionOf(after) === rowsVersionOf(before)) return rows;
    await awaitTracked(context, after);
    before = after;
  }
  throw unavailableError('too many concurrent updates to the group; retry the request');
}
