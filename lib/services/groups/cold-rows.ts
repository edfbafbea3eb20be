/**
 * Counts and lists parked and dead rows without reading all of them (SPEC S10). Counting also records the messages that
 * retention has removed from the group, so that they are reported even if no member is receiving (SPEC S19).
 */

import { totalsAfter } from '../../core/groups/apply-change.ts';
import {
  type DeliveryRow,
  isDropped,
  isLineRow,
  rowOffset,
  runsOfRows,
} from '../../core/groups/delivery-row.ts';
import { isOverLimit, killDelivery } from '../../core/groups/fail-delivery.ts';
import type { GroupChange } from '../../core/groups/group-change.ts';
import type { ColdCounts } from '../../core/groups/group-counts.ts';
import {
  NO_TOTALS,
  parkedOutsideLines,
  ROW_SPAN,
  type RowTotals,
} from '../../core/groups/group-state.ts';
import { type GroupView, viewAfter } from '../../core/groups/group-view.ts';
import {
  belowOffset,
  common,
  countOf,
  firstOf,
  fromOffset,
  type OffsetRuns,
} from '../../core/groups/offset-runs.ts';
import { PARKED_PAGE } from '../../core/groups/parked-page.ts';
import { planDrops, withStoredGap } from '../../core/groups/plan-drops.ts';
import { nextStructure } from '../../core/groups/plan-maintenance.ts';
import { planMoves, type RowMove } from '../../core/groups/row-moves.ts';
import type { Offset } from '../../core/log/ids.ts';
import type { RowQuery } from '../../ports/groups.ts';
import { StoreError } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import type { CountingBudget } from './counting-budget.ts';
import { type GroupReference, type LoadedGroup, loadGroup, viewWithoutRows } from './load-group.ts';
import { allRows, ROWS_PER_PAGE, rowPages } from './open-rows.ts';
import { retryGroupUpdate, saveChange } from './save-change.ts';

/** Bounds the latency of one request. The next request continues the cleanup. */
const CLEANUP_WRITES_MAX = 10;

/** More than one description can clean up. */
const ESTIMATED_ROWS_MAX = 1_000;

export interface CountOptions {
  /**
   * Bounds the read of rows that retention has removed, of which a trim can leave millions. Unread dead ones
   * count as retained until they are cleaned up. Parked ones do only if the retained rows are too many to count.
   */
  readonly budget?: CountingBudget | undefined;
}

type ColdClass = 'parked' | 'dead';

export async function countColdRows(
  components: Components,
  { loaded, view }: { readonly loaded: LoadedGroup; readonly view: GroupView },
  { budget }: CountOptions,
): Promise<ColdCounts> {
  const totals = loaded.state.needsRecount
    ? await recount(components, loaded)
    : loaded.state.totals;
  const { first } = view;
  const count = async (kind: ColdClass) => {
    const { rows: head, isPartial } =
      totals[kind] === 0 ? EMPTY_HEAD : await readHead(components, loaded, { budget, kind });
    const runs = runsOfRows(head);
    const dropped = countOf(belowOffset(runs, first));
    const oldest = firstOf(fromOffset(runs, first));
    const estimate = { retained: Math.max(totals[kind] - dropped, 0), oldest };
    // Dead messages are no part of a group's depth.
    const mustCount = kind === 'parked' && isPartial && budget !== undefined;
    const counted = mustCount ? await countRetainedParked(components, loaded, budget) : undefined;
    return { head, dropped, ...(counted ?? estimate) };
  };
  const [parked, dead] = [await count('parked'), await count('dead')];
  await recordDrops(components, loaded, { ...view, obsolete: [...parked.head, ...dead.head] });
  return {
    parked: parked.retained,
    inLines: Math.max(
      totals.inLines - countOf(belowOffset(runsOfRows(parked.head.filter(isLineRow)), first)),
      0,
    ),
    dead: dead.retained,
    dropped: parked.dropped + dead.dropped,
    oldestParked: parked.oldest,
  };
}

interface Head {
  readonly rows: readonly DeliveryRow[];
  /** Removed rows may have been left unread. */
  readonly isPartial: boolean;
}

const EMPTY_HEAD: Head = { rows: [], isPartial: false };

/** Reads up to the first fully retained row. */
async function readHead(
  { groups }: Components,
  { entry, stream: { first } }: LoadedGroup,
  { kind, budget }: CountOptions & { readonly kind: ColdClass },
): Promise<Head> {
  const rows: DeliveryRow[] = [];
  for await (const page of rowPages(groups, entry, { kind, from: 0, limit: 1 })) {
    rows.push(...page);
    if (page.some((row) => rowOffset(row) >= first)) break;
    if (budget !== undefined && rows.length >= ESTIMATED_ROWS_MAX) {
      rows.push(...(await groups.rows(entry, { kind, from: first, limit: 1 })));
      return { rows, isPartial: true };
    }
  }
  return { rows, isPartial: false };
}

interface RetainedCount {
  readonly retained: number;
  readonly oldest: Offset | undefined;
}

/** Returns undefined if the budget runs out or a read fails, because an estimate is better than no figure. */
async function countRetainedParked(
  { groups }: Components,
  { entry, state, stream: { first } }: LoadedGroup,
  budget: CountingBudget,
): Promise<RetainedCount | undefined> {
  let from = lowestRowStart(state, first);
  let retained = 0;
  let oldest: Offset | undefined;
  while (budget.hasTime()) {
    const query: RowQuery = { kind: 'parked', from, limit: ROWS_PER_PAGE };
    const page = await budget.charge(() => groups.rows(entry, query)).catch(ignoreStoreError);
    if (page === undefined) return undefined;
    const runs = fromOffset(runsOfRows(page), first);
    retained += countOf(runs);
    const lowest = firstOf(runs);
    if (lowest !== undefined && (oldest === undefined || lowest < oldest)) oldest = lowest;
    if (page.length < query.limit) return { retained, oldest };
    from = Math.max(...page.map(rowOffset)) + 1;
  }
  return undefined;
}

function ignoreStoreError(error: unknown): undefined {
  if (error instanceof StoreError) return undefined;
  throw error;
}

/** No row that starts lower has a message at or above `from`. */
export function lowestRowStart(
  { totals, needsRecount }: LoadedGroup['state'],
  from: number,
): number {
  return totals.wideRows > 0 || needsRecount ? 0 : Math.max(from - ROW_SPAN, 0);
}

async function recordDrops(
  components: Components,
  loaded: LoadedGroup,
  from: GroupView,
): Promise<void> {
  let view = from;
  for (let writes = 0; writes < CLEANUP_WRITES_MAX; writes++) {
    const plan = planDrops(view);
    if (plan === undefined) return;
    const change = withStoredGap(view, plan);
    // After a conflict, a receive or the next description continues.
    if (!(await tryChange(components, loaded, change))) return;
    view = viewAfter(view, change);
  }
}

async function recount(components: Components, loaded: LoadedGroup): Promise<RowTotals> {
  const { entry, state } = loaded;
  let totals = NO_TOTALS;
  for (const kind of ['open', 'parked', 'dead'] as const) {
    const rows = await allRows(components.groups, entry, { kind });
    totals = totalsAfter(
      totals,
      rows.map((after) => ({ after })),
    );
  }
  await tryChange(components, loaded, {
    recount: { epoch: state.epoch, rowsVersion: state.rowsVersion, totals },
  });
  return totals;
}

/** Inspection must keep working while the store rejects writes. */
async function tryChange(
  components: Components,
  loaded: LoadedGroup,
  change: GroupChange,
): Promise<boolean> {
  return (await saveChange(components, loaded, change).catch(ignoreStoreError)) !== undefined;
}

interface ColdQuery extends RowQuery {
  readonly kind: ColdClass;
  /** Selects only the rows of lines, or only the others. */
  readonly inLines?: boolean;
}

/** Rows that include the lowest `limit` retained messages of the class at or above `from`. */
export async function coldRowsFrom(
  { groups }: Components,
  { entry, state, stream }: LoadedGroup,
  { kind, from, limit, inLines }: ColdQuery,
): Promise<readonly DeliveryRow[]> {
  const { totals, needsRecount } = state;
  if (totals[kind] === 0 && !needsRecount) return [];
  if (inLines !== undefined && (inLines ? totals.inLines : parkedOutsideLines(totals)) === 0)
    return [];
  const isSelected = (row: DeliveryRow): boolean =>
    inLines === undefined || inLines === isLineRow(row);
  const lowest = Math.max(from, stream.first);
  const start = lowestRowStart(state, lowest);
  const rows: DeliveryRow[] = [];
  for await (const page of rowPages(groups, entry, { kind, from: start, limit })) {
    rows.push(...page.filter((row) => !isDropped(row, lowest) && isSelected(row)));
    if (rows.filter((row) => rowOffset(row) >= lowest).length >= limit) break;
  }
  return rows;
}

/** The rows of lines that start first, for the operations that go by age (SPEC K6). */
export function oldestLineRows(
  components: Components,
  loaded: LoadedGroup,
  limit = PARKED_PAGE,
): Promise<readonly DeliveryRow[]> {
  return coldRowsFrom(components, loaded, { kind: 'parked', from: 0, limit, inLines: true });
}

/** The parked and dead rows that have any of these messages. Skips the rows between distant ones. */
export async function coldRowsOf(
  { groups }: Components,
  { entry, state: { totals, needsRecount } }: LoadedGroup,
  runs: OffsetRuns,
): Promise<readonly DeliveryRow[]> {
  const span = totals.wideRows > 0 || needsRecount ? Number.POSITIVE_INFINITY : ROW_SPAN;
  const rows: DeliveryRow[] = [];
  for (const kind of (['parked', 'dead'] as const).filter((one) => totals[one] > 0 || needsRecount))
    for (
      let from = 0, next = firstOf(runs);
      next !== undefined;
      next = firstOf(fromOffset(runs, from))
    ) {
      const page = await groups.rows(entry, {
        kind,
        from: Math.max(from, next - span),
        limit: 1_000,
      });
      rows.push(...page.filter((row) => common(row.runs, runs).length > 0));
      if (page.length < 1_000) break;
      from = Math.max(...page.map(rowOffset)) + 1;
    }
  return rows;
}

/** Applies a lowered `max_attempts` to parked rows (SPEC S8). Any that this misses die when they are unparked. */
export async function killParkedOverLimit(
  components: Components,
  reference: GroupReference,
): Promise<void> {
  const becomes: RowMove['becomes'] = (past) => killDelivery(past, components.clock.nowMs());
  for (let from: number | null = 0; from !== null;) {
    const query: RowQuery = { kind: 'parked', from, limit: PARKED_PAGE };
    from = await retryGroupUpdate(components, async () => {
      const loaded = await loadGroup(components, reference);
      const page = await components.groups.rows(loaded.entry, query);
      const over = page.filter((row) => isOverLimit(row, loaded.entry.settings));
      const rows = planMoves(over, [{ runs: runsOfRows(over), becomes }], loaded.state.epoch);
      // Versioned, because a seek in progress would miss a row that moves to a class it has finished.
      const structure = nextStructure(viewWithoutRows(components, loaded));
      if (rows.length > 0 && !(await saveChange(components, loaded, { structure, rows })))
        return undefined;
      const last = page.at(-1);
      return last ? rowOffset(last) + 1 : null;
    });
  }
}
