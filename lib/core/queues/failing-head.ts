/** Finds the failed message behind which a single-active queue without a backoff waits (SPEC Q15). */
import { type DeliveryRow, isQueueRetry } from '../groups/delivery-row.ts';
import type { GroupSettings } from '../groups/group.ts';
import { type GroupView, retainedRuns } from '../groups/group-view.ts';
import { firstOf } from '../groups/offset-runs.ts';
import type { Offset } from '../log/ids.ts';
import { rankOfRow } from './queue-order.ts';

export interface FailingHead {
  readonly offset: Offset;
  readonly failures: number;
  /** As stored, with the handler's error. */
  readonly reason: string;
}

/** Whether a failed message is the next one again. */
export function stopsAtFailure({ mode, backOff }: GroupSettings): boolean {
  return mode === 'single_active' && backOff.baseMs === 0;
}

/** A message keeps its row while it is leased, so the result does not depend on the moment. */
export function failingHeadOf(
  view: GroupView,
  parked: readonly DeliveryRow[],
): FailingHead | undefined {
  const isDelayed = (row: DeliveryRow): boolean => isQueueRetry(row) && row.dueMs > view.nowMs;
  const [head] = [...view.rows, ...parked]
    .filter((row) => row.state === 'ready' && !isDelayed(row))
    .flatMap((row) => {
      const offset = firstOf(retainedRuns(view, row.runs));
      return offset === undefined ? [] : [{ row, offset }];
    })
    .sort((a, b) => rankOfRow(a.row) - rankOfRow(b.row) || a.offset - b.offset);
  if (head === undefined || head.row.failures === 0) return undefined;
  return { offset: head.offset, failures: head.row.failures, reason: head.row.reason };
}
