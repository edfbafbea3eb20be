/** Deletes a range of a stream's index. The deletions are its progress, so it needs no saved position. */
import type { StreamId } from '../../../core/log/ids.ts';
import type { Table } from '../shared/table.ts';
import { indexPartition, offsetSortKey } from '../shared/table-key.ts';
import { queryPages } from '../shared/table-reads.ts';
import { keyOf } from '../shared/transaction-visibility.ts';
import { PAGE_ITEMS, type StepBudget } from './step-budget.ts';

/** The items that start in [from, end). */
interface RemovedRange {
  readonly streamId: StreamId;
  readonly from: number;
  readonly end: number;
}

/** Returns true if the budget ran out, so that items may be left. */
export async function removeIndex(
  table: Table,
  { streamId, from, end }: RemovedRange,
  budget: StepBudget,
): Promise<boolean> {
  const range = { from: offsetSortKey(from), to: offsetSortKey(end - 1), limit: PAGE_ITEMS };
  for await (const items of queryPages(table, { k: indexPartition(streamId), ...range })) {
    if (items.length === 0) continue;
    await table.deleteMany(items.map(keyOf));
    if (!budget.allowsNextPage()) return true;
  }
  return false;
}
