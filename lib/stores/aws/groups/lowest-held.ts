/** Finds the lowest offset that a group keeps from retention, while its rows move (SPEC T8, T29; PROTOCOL T8). */

import { hasUnseenPlan } from '../../../core/dead-letters/outbox.ts';
import { type DeliveryRow, type RowClass, rowOffset } from '../../../core/groups/delivery-row.ts';
import { type GroupState, retentionFloorOf } from '../../../core/groups/group-state.ts';
import {
  holdingClasses,
  holdsRetention,
  lowestHeldIn,
  mayHaveUncopied,
} from '../../../core/groups/retention-hold.ts';
import type { Offset } from '../../../core/log/ids.ts';
import type { GroupEntry, StoredGroup } from '../../../ports/groups.ts';
import { hotKey } from '../shared/table-key.ts';
import type { TableContext } from '../shared/transaction-visibility.ts';
import { decodeHot } from './hot-item.ts';
import { loadRows } from './row-item.ts';

/** After this many inconclusive reads in a row, the group holds everything until the next check. */
const ATTEMPTS_MAX = 4;
const ROWS_PER_PAGE = 1_000;

interface Search {
  readonly context: TableContext;
  readonly entry: GroupEntry;
  readonly first: Offset;
}

interface Found {
  readonly lowest: number;
  /** The latest state that the scan read. */
  readonly state: GroupState;
}

/**
 * Dead rows are scanned before the retries, for a message that is redriven meanwhile, and after them, for one that
 * dies. A row that only the second scan finds without a destination still holds: it may have just been split from one
 * that is not visible yet.
 */
export async function lowestHeld(
  context: TableContext,
  { entry, state }: StoredGroup,
  first: Offset,
): Promise<number> {
  const search = { context, entry, first };
  const passed = new Set<number>();
  const before = await scanDead(search, state, (row) => {
    if (holdsRetention(row, first, entry.settings)) return true;
    passed.add(rowOffset(row));
    return false;
  });
  const retries = await scanRetries(search, before.state);
  const lowest = Math.min(before.lowest, retries.lowest);
  if (lowest <= first || retries.state.rowsVersion === state.rowsVersion) return lowest;
  const after = await scanDead(
    search,
    retries.state,
    (row) => holdsRetention(row, first, entry.settings) || !passed.has(rowOffset(row)),
  );
  return Math.min(lowest, after.lowest);
}

/** A scan can miss a row that is moving (PROTOCOL R20), so it counts only if no row changed meanwhile. */
async function scanRetries(search: Search, read: GroupState): Promise<Found> {
  const { entry, first } = search;
  let state = read;
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const floor = floorOf(state, first);
    const classes = holdingClasses(entry.settings, state);
    if (classes.length === 0) return { lowest: floor, state };
    const lowest = await Promise.all(classes.map((one) => lowestHolding(search, one)));
    const after = await currentState(search, state);
    if (after.rowsVersion === state.rowsVersion)
      return { lowest: Math.min(floor, ...lowest), state };
    state = after;
  }
  return { lowest: first, state };
}

async function lowestHolding(
  { context, entry: { groupId, settings }, first }: Search,
  kind: RowClass,
): Promise<number> {
  let lowest = Number.POSITIVE_INFINITY;
  for (let query = { kind, from: 0, limit: 1 }; ;) {
    const rows = await loadRows(context, groupId, query);
    lowest = Math.min(lowest, lowestHeldIn(rows, first, settings));
    const last = rows.at(-1);
    if (last === undefined || rows.length < query.limit || rowOffset(last) >= lowest) return lowest;
    query = { kind, from: rowOffset(last) + 1, limit: ROWS_PER_PAGE };
  }
}

/**
 * Needs no pause in the flow of dead letters, because it reads in their direction: claims, dead rows, and then plans.
 * A plan can take the start of a row and hide the rest from a page, so a page counts only if every plan was seen.
 */
async function scanDead(
  search: Search,
  read: GroupState,
  holds: (row: DeliveryRow) => boolean,
): Promise<Found> {
  const { context, entry, first } = search;
  let state = read;
  let lowest: number = floorOf(state, first);
  let page = { from: 0, limit: 1 };
  let attempts = 0;
  while (mayHaveUncopied(entry.settings, state) && Math.max(page.from, first) < lowest) {
    if (attempts++ === ATTEMPTS_MAX) return { lowest: first, state };
    const { outbox } = state;
    const rows = await loadRows(context, entry.groupId, { kind: 'dead', ...page });
    state = await currentState(search, state);
    lowest = Math.min(lowest, floorOf(state, first));
    if (hasUnseenPlan(outbox, state.outbox)) continue;
    const holding = rows.find(holds);
    if (holding) return { lowest: Math.min(lowest, rowOffset(holding)), state };
    const last = rows.at(-1);
    if (last === undefined || rows.length < page.limit) break;
    page = { from: rowOffset(last) + 1, limit: ROWS_PER_PAGE };
    attempts = 0;
  }
  return { lowest, state };
}

/** A plain read could predate a transaction whose rows are visible. A deleted group keeps its last state. */
async function currentState({ context, entry }: Search, last: GroupState): Promise<GroupState> {
  const [item] = await context.table.transactGet([hotKey(entry.groupId)]);
  return item === undefined ? last : decodeHot(item).state;
}

function floorOf(state: GroupState, first: Offset): Offset {
  return retentionFloorOf({ ...state, claimed: state.seeking ?? state.claimed }, first);
}
