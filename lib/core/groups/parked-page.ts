/**
 * Keeps the first page of the shared index current across a process's own writes, so that it need not be read again
 * (PROTOCOL R22). The page is always a prefix of that index, but it can be shorter than a read would return.
 */

import { totalsAfter } from './apply-change.ts';
import {
  byDueTime,
  countOfRows,
  type DeliveryRow,
  isKeyRetry,
  isLineRow,
  isQueueRetry,
  isSharedParked,
} from './delivery-row.ts';
import type { GroupSettings } from './group.ts';
import { type RowChange, touchesRows, unchangedRows } from './group-change.ts';
import { type GroupState, type RowTotals, sharedParked } from './group-state.ts';

/** The most rows that one write parks or unparks. Each takes three items of the transaction. */
export const PARKED_PAGE = 28;

/** The first rows of the shared index, or `stale` if they must be read again. */
export type ParkedPage = readonly DeliveryRow[] | 'stale';

interface PagedGroup {
  readonly settings: GroupSettings;
  readonly state: GroupState;
  readonly nowMs: number;
  readonly parked?: ParkedPage;
}

/** The page of a view after a change to parked rows. */
export function parkedAfter(group: PagedGroup, changes: readonly RowChange[]): ParkedPage {
  const { settings, state, parked = [] } = group;
  // The page has retries under keys only while they return to the shared index, and the next of them must be read.
  if (parked === 'stale' || parked.some(isKeyRetry)) return 'stale';
  // A line is refilled from the store, which must first have this change.
  if (touchesRows(changes, isLineRow)) return 'stale';
  const page = pageAfter(parked, changes, totalsAfter(state.totals, changes));
  if (page) return page;
  return settings.queue ? rankedAfter(group, parked, changes) : 'stale';
}

/**
 * The page after a change, for rows that are parked by due time. It is undefined if few rows are still known, or if a
 * queue's rows are parked by rank. `totals` are those after the change.
 */
export function pageAfter(
  page: readonly DeliveryRow[],
  changes: readonly RowChange[],
  totals: RowTotals,
): readonly DeliveryRow[] | undefined {
  if (!touchesRows(changes, isSharedParked)) return page;
  const added = changes.flatMap(({ after }) => (after && isSharedParked(after) ? after : []));
  if ([...page, ...added].some(isParkedByRank)) return undefined;
  const all = [...unchangedRows(page, changes), ...added].sort(byDueTime);
  if (countOfRows(all) === sharedParked(totals)) return all.slice(0, PARKED_PAGE);
  // Unread rows may lie between the page's last row and an added one beyond it.
  const last = page.at(-1);
  const prefix = all.filter((row) => last && byDueTime(row, last) <= 0).slice(0, PARKED_PAGE);
  return prefix.length >= PARKED_PAGE / 4 ? prefix : undefined;
}

function isParkedByRank(row: DeliveryRow): boolean {
  return row.rank !== undefined && !isQueueRetry(row);
}

/**
 * The page after a change, for a queue's rows that are parked by rank. A queue needs only the first parked row to keep
 * its order, so it can unpark and claim in one write.
 */
function rankedAfter(
  { state, nowMs }: PagedGroup,
  page: readonly DeliveryRow[],
  changes: readonly RowChange[],
): ParkedPage {
  if (changes.some(({ after }) => after?.isParked)) return 'stale';
  const left = unchangedRows(page, changes);
  const { parked: all, retrying, inLines } = totalsAfter(state.totals, changes);
  const retries = left.filter(isQueueRetry).length;
  const hasRanks = left.length > retries || all === retrying + inLines;
  // A full page of retries may hide further ones that are due, unless one of its own is not due yet.
  const hasRetries =
    retrying === state.totals.retrying ||
    left.some((row) => isQueueRetry(row) && row.dueMs > nowMs) ||
    retrying === countOfRows(left.slice(left.length - retries));
  return hasRanks && hasRetries ? left : 'stale';
}
