/**
 * Completes a pending seek (PROTOCOL R15): removes offsets at or above the target from the rows,
 * then moves the cursor. Any process may do this. Rows of a later epoch and rows changed since the
 * read are skipped, so a slow process cannot damage newer state.
 */

import {
  type DeliveryRow,
  isLineRow,
  type RowClass,
  rowOffset,
} from '../../core/groups/delivery-row.ts';
import type { GroupId } from '../../core/groups/group.ts';
import { endOfRuns } from '../../core/groups/offset-runs.ts';
import { PARKED_PAGE } from '../../core/groups/plan-parking.ts';
import { planCut } from '../../core/groups/row-moves.ts';
import { StoreError } from '../../ports/store-error.ts';
import { numberValue } from '../shared/attribute.ts';
import { hotKey } from '../shared/table-key.ts';
import type { TableContext } from '../shared/transaction-visibility.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { isAbsent } from './group-step.ts';
import { totalsUpdate } from './group-update.ts';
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
  for (let passes = 0; !(await cutRows(cut)); passes++) {
    if (passes < PASSES_MAX) continue;
    throw new StoreError(
      `concurrent updates interrupted the seek ${PASSES_MAX} times; retry the request`,
      {
        kind: 'unavailable',
        sideEffects: 'possible',
      },
    );
  }
  await table.update(
    {
      key: hotKey(groupId),
      update: 'SET #n = :target REMOVE #q',
      condition: '#e = :epoch AND #q = :target',
      values: { ':epoch': numberValue(epoch), ':target': numberValue(seeking) },
    },
    'versioned',
  );
}

interface Cut extends TableContext {
  readonly groupId: GroupId;
  readonly epoch: number;
  readonly target: number;
}

/** Returns false if a row changed concurrently. Dead rows go first, so a concurrently redriven row is still found. */
async function cutRows(cut: Cut): Promise<boolean> {
  let isComplete = true;
  for (const kind of ['dead', 'parked', 'open'] as const)
    isComplete = (await cutClass(cut, kind)) && isComplete;
  return isComplete;
}

async function cutClass(cut: Cut, kind: RowClass): Promise<boolean> {
  let [from, isComplete] = [0, true];
  for (;;) {
    const rows = await loadRows(cut, cut.groupId, { kind, from, limit: ROWS_PER_READ });
    const left = rows.filter(
      (row) => row.epoch < cut.epoch && (endOfRuns(row.runs) > cut.target || isLineRow(row)),
    );
    for (let at = 0; at < left.length; at += PARKED_PAGE) {
      // On a conflict another instance is ahead, so the rest of this page is stale too.
      if (await cutPage(cut, left.slice(at, at + PARKED_PAGE))) continue;
      isComplete = false;
      break;
    }
    const last = rows.at(-1);
    if (last === undefined || rows.length < ROWS_PER_READ) return isComplete;
    from = rowOffset(last) + 1;
  }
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
