/** Plans a redrive, which makes dead messages ready with their attempt counts reset, or a discard (SPEC S12). */

import { EMPTY_OUTBOX, type ReturnReceipt } from '../dead-letters/outbox.ts';
import { type DeliveryRow, partsOfRow, runsOfRows } from './delivery-row.ts';
import { explanationOf, hasErrorType } from './failure-reason.ts';
import { type GroupChange, ROW_CHANGES_MAX, type RowChange } from './group-change.ts';
import type { GroupView } from './group-view.ts';
import { common, endOfRuns, type OffsetRuns } from './offset-runs.ts';
import { nextStructure } from './plan-maintenance.ts';
import { parkNewRows } from './plan-parking.ts';
import { planMoves, type RowMove } from './row-moves.ts';

/** Selects failed messages. An empty selection matches all. */
export interface FailureSelection {
  readonly runs?: OffsetRuns;
  readonly reason?: string | undefined;
  readonly errorType?: string | undefined;
  /** The latest time of death to select, which spares the messages that died later. */
  readonly deadByMs?: number | undefined;
}

export interface RedriveSelection extends FailureSelection {
  /** Set to finish the messages instead of redriving them. */
  readonly discards?: boolean;
  /** Set to count the messages without changing them. */
  readonly isDryRun?: boolean | undefined;
}

export interface PlannedRedrive {
  readonly rows: readonly RowChange[];
  /** The redriven offsets. */
  readonly runs: OffsetRuns;
}

/**
 * The most dead rows that one write redrives. For each, it can delete the row, write its remainder, and create a parked
 * row with its index entry.
 */
export const REDRIVEN_ROWS_MAX = Math.floor(ROW_CHANGES_MAX / 4);

/** Plans the redrive or discard of the selected messages. `dead` has at most {@link REDRIVEN_ROWS_MAX} rows. */
export function planRedrive(
  dead: readonly DeliveryRow[],
  selection: RedriveSelection,
  { epoch, nowMs }: { readonly epoch: number; readonly nowMs: number },
): PlannedRedrive {
  const move: RowMove = {
    runs: selectedRuns(dead, selection),
    ...(!selection.discards && { becomes: (past) => redrivenState(past.history, nowMs) }),
  };
  return { rows: planMoves(dead, [move], epoch), runs: move.runs };
}

export function selectedRuns(
  rows: readonly DeliveryRow[],
  { runs, reason, errorType, deadByMs }: FailureSelection,
): OffsetRuns {
  const early = deadByMs === undefined ? rows : rows.filter(({ dueMs }) => dueMs <= deadByMs);
  const matching = runsOfRows(
    early.flatMap(partsOfRow).filter((part) => {
      const found = explanationOf(part.reason);
      return (
        [undefined, found.reason].includes(reason) &&
        (errorType === undefined || hasErrorType(found, errorType))
      );
    }),
  );
  return runs === undefined ? matching : common(matching, runs);
}

/** Makes finished messages ready again, in the write that stores the receipts (PROTOCOL R31). */
export function planReturn(
  view: GroupView,
  runs: OffsetRuns,
  receipts: readonly ReturnReceipt[],
): GroupChange {
  const { outbox = EMPTY_OUTBOX, epoch, rowsVersion } = view.state;
  const returns = { end: Math.max(outbox.returns?.end ?? 0, endOfRuns(runs)), receipts };
  const rows = planMoves([], [{ runs, becomes: () => redrivenState([], view.nowMs) }], epoch);
  return {
    structure: { ...nextStructure(view), rowsVersion, outbox: { ...outbox, returns } },
    rows: parkNewRows(view, rows, runs),
  };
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
