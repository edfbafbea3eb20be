/**
 * Rewrites delivery rows when messages are settled or returned. Each message keeps its own history, and messages that
 * end up in the same state share a row (SPEC S6).
 */
import {
  type DeliveryHistory,
  type DeliveryRow,
  FRESH,
  isLineRow,
  type RowState,
  rowOffset,
  runsOfRows,
  withRuns,
} from './delivery-row.ts';
import { type RowChange, rowChanges } from './group-change.ts';
import { belowOffset, common, type OffsetRuns, unionOf, without } from './offset-runs.ts';

/** A state transition for a set of messages. */
export interface RowMove {
  readonly runs: OffsetRuns;
  /** Gives the messages' new state from their history. It is absent when they are finished and need no row. */
  readonly becomes?: (past: DeliveryHistory) => Moved;
}

export interface Moved extends DeliveryHistory, Pick<DeliveryRow, 'isParked'> {
  readonly state: RowState;
  readonly dueMs: number;
}

/**
 * The row changes that carry out these moves. The moves must be disjoint, and `rows` must include every row that they
 * touch.
 */
export function planMoves(
  rows: readonly DeliveryRow[],
  moves: readonly RowMove[],
  epoch: number,
): readonly RowChange[] {
  if (rows.length === 0 && moves.every(({ runs, becomes }) => !becomes || runs.length === 0))
    return [];
  const moved = runsOfRows(moves);
  const touched = rows.filter(({ runs }) => common(runs, moved).length > 0);
  const left = touched.flatMap((row) => withRuns(row, without(row.runs, moved)) ?? []);
  const created = moves.flatMap((move) => movedRows(touched, move, epoch));
  return rowChanges(touched, [...left, ...mergeEqual(created)]);
}

function movedRows(
  rows: readonly DeliveryRow[],
  { runs, becomes }: RowMove,
  epoch: number,
): readonly DeliveryRow[] {
  if (becomes === undefined || runs.length === 0) return [];
  const created = rows.flatMap((row) => {
    const some = withRuns(row, common(row.runs, runs));
    return some
      ? [{ ...(some.merged && { merged: some.merged }), ...becomes(some), runs: some.runs, epoch }]
      : [];
  });
  const fresh = without(runs, runsOfRows(rows));
  return fresh.length === 0 ? created : [...created, { ...becomes(FRESH), runs: fresh, epoch }];
}

function mergeEqual(rows: readonly DeliveryRow[]): readonly DeliveryRow[] {
  const merged = new Map<string, DeliveryRow>();
  for (const row of rows) {
    const key = JSON.stringify({ ...row, runs: undefined });
    const current = merged.get(key);
    merged.set(
      key,
      current === undefined ? row : { ...row, runs: unionOf(current.runs, row.runs) },
    );
  }
  return [...merged.values()];
}

/** Removes the messages at or above a seek's target, and all that wait in lines (SPEC S12). The remainders keep their epoch. */
export function planCut(rows: readonly DeliveryRow[], target: number): readonly RowChange[] {
  return rowChanges(rows, rowsBelow(rows, target));
}

/** The rows that remain after {@link planCut}. */
export function rowsBelow(rows: readonly DeliveryRow[], target: number): readonly DeliveryRow[] {
  return rows.flatMap((row) =>
    isLineRow(row) || rowOffset(row) >= target
      ? []
      : (withRuns(row, belowOffset(row.runs, target)) ?? []),
  );
}
