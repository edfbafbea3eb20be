/** Plans a redrive, which makes dead messages ready with their attempt counts reset, or a discard (SPEC S12). */

import { type DeliveryRow, partsOfRow, runsOfRows } from './delivery-row.ts';
import { errorTypeOf, explanationOf } from './failure-reason.ts';
import { ROW_CHANGES_MAX, type RowChange } from './group-change.ts';
import { common, type OffsetRuns } from './offset-runs.ts';
import { planMoves, type RowMove } from './row-moves.ts';

/** An empty selection matches all dead messages. */
export interface RedriveSelection {
  readonly runs?: OffsetRuns;
  readonly reason?: string | undefined;
  readonly errorType?: string | undefined;
  /** Finishes the messages instead. */
  readonly discards?: boolean;
}

export interface PlannedRedrive {
  readonly rows: readonly RowChange[];
  /** The redriven offsets. */
  readonly runs: OffsetRuns;
}

/** Redriving a row can delete it, write its remainder and create a parked row with its index entry. */
export const REDRIVEN_ROWS_MAX = Math.floor(ROW_CHANGES_MAX / 4);

/** `dead` has at most {@link REDRIVEN_ROWS_MAX} rows. */
export function planRedrive(
  dead: readonly DeliveryRow[],
  { runs, reason, errorType, discards }: RedriveSelection,
  { epoch, nowMs }: { readonly epoch: number; readonly nowMs: number },
): PlannedRedrive {
  const matching = runsOfRows(
    dead.flatMap(partsOfRow).filter((part) => {
      const found = explanationOf(part.reason);
      return (
        [undefined, found.reason].includes(reason) &&
        [undefined, errorTypeOf(found)].includes(errorType)
      );
    }),
  );
  const move: RowMove = {
    runs: runs === undefined ? matching : common(matching, runs),
    ...(!discards && { becomes: (past) => redrivenState(past.history, nowMs) }),
  };
  return { rows: planMoves(dead, [move], epoch), runs: move.runs };
}

function redrivenState(history: DeliveryRow['history'], nowMs: number) {
  return {
    state: 'ready' as const,
    dueMs: nowMs,
    failures: 0,
    expiries: 0,
    delays: 0,
    reason: '',
    history,
  };
}
