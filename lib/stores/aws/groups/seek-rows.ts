/**
 * Completes a pending seek (PROTOCOL R15): removes offsets at or above the target from the rows,
 * then moves the cursor. Any process may do this. Rows of a later epoch and rows changed since the
 * read are skipped, so a slow process cannot damage newer state.
 */

import type { RetryKey } from '../../../core/fairness/lines.ts';
import { retryKeysIn } from '../../../core/fairness/retry-keys.ts';
import {
  type DeliveryRow,
  isLineRow,
  type RowClass,
  rowOffset,
} from '../../../core/groups/delivery-row.ts';
import type { GroupId } from '../../../core/groups/group.ts';
import { endOfRuns } from '../../../core/groups/offset-runs.ts';
import { PARKED_PAGE } from '../../../core/groups/parked-page.ts';
import { planCut, rowsBelow } from '../../../core/groups/row-moves.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { hotKey } from '../shared/table-key.ts';
import type { TableContext } from '../shared/transaction-visibility.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { isAbsent } from './group-step.ts';
import { seekEndUpdates, totalsUpdate } from './group-update.ts';
import type { HotGroup } from './hot-item.ts';
import { loadRows, rowSteps } from './row-item.ts';

const ROWS_PER_READ = 1_000;
/** Another pass is needed whenever a row changes concurrently. */
const PASSES_MAX = 8;

export async function endSeek(context: TableContext, { groupId, state }: HotGroup): Promise<void> {
  const { table } = context;
  const { epoch, seeking } = state;
  if (seeking === undefined) return;
  const cut = { ...context, groupId, epoch, target: seeking };
  for (let passes = 0; passes <= PASSES_MAX; passes++) {
    const retryKeys = await cutRows(cut);
    if (retryKeys === undefined) continue;
    for (const update of seekEndUpdates(hotKey(groupId), { state, target: seeking, retryKeys }))
      await table.update(update, 'versioned');
    return;
  }
  throw new StoreError(
    `concurrent updates interrupted the seek ${PASSES_MAX} times; retry the request`,
    { kind: 'unavailable', sideEffects: 'possible' },
  );
}

interface Cut extends TableContext {
  readonly groupId: GroupId;
  readonly epoch: number;
  readonly target: number;
}

/**
 * Returns the keys that still have retries under them, or undefined if a row changed concurrently. Dead rows go first, so
 * a concurrently redriven row is still found.
 */
async function cutRows(cut: Cut): Promise<readonly RetryKey[] | undefined> {
  let isComplete = true;
  let retryKeys: readonly RetryKey[] = [];
  for (const kind of ['dead', 'parked', 'open'] as const)
    for await (const rows of pagesOf(cut, kind)) {
      isComplete = (await cutRead(cut, rows)) && isComplete;
      retryKeys = retryKeysIn(rowsBelow(rows, cut.target), retryKeys);
    }
  return isComplete ? retryKeys : undefined;
}

async function* pagesOf(cut: Cut, kind: RowClass): AsyncGenerator<readonly DeliveryRow[]> {
  for (let from = 0; ;) {
    const rows = await loadRows(cut, cut.groupId, { kind, from, limit: ROWS_PER_READ });
    yield rows;
    const last = rows.at(-1);
    if (last === undefined || rows.length < ROWS_PER_READ) return;
    from = rowOffset(last) + 1;
  }
}

/** Returns false on a conflict. Another instance is then ahead, so the other rows of this read are stale too. */
async function cutRead(cut: Cut, rows: readonly DeliveryRow[]): Promise<boolean> {
  const left = rows.filter(
    (row) => row.epoch < cut.epoch && (endOfRuns(row.runs) > cut.target || isLineRow(row)),
  );
  for (let at = 0; at < left.length; at += PARKED_PAGE)
    if (!(await cutPage(cut, left.slice(at, at + PARKED_PAGE)))) return false;
  return true;
}

/** One transaction with the totals. Returns false on a conflict. */
async function cutPage(cut: Cut, page: readonly DeliveryRow[]): Promise<boolean> {
  const rows = planCut(page, cut.target);
  const update = totalsUpdate(hotKey(cut.groupId), rows);
  const result = await transactTracked(
    cut,
    update,
    rows.flatMap((one) => rowSteps(cut.groupId, one)),
  );
  return result.kind === 'done' || isAbsent(result.steps[0]);
}
