/** Queries about the lines of a group, for its other planners (SPEC K6, K7). */
import type { DeliveryRow } from '../groups/delivery-row.ts';
import type { GroupChange } from '../groups/group-change.ts';
import type { GroupState } from '../groups/group-state.ts';
import type { GroupView } from '../groups/group-view.ts';
import { countOf } from '../groups/offset-runs.ts';
import type { Line, Turns } from './lines.ts';

/**
 * Whether the keys take turns. That outlasts the setting until no row of a line is left, because only turns deliver
 * those (SPEC K7).
 */
export function takesTurns({ settings, state }: Pick<GroupView, 'settings' | 'state'>): boolean {
  return settings.fairness === 'key' || state.totals.inLines > 0;
}

/** Whether the messages came back without a failure or delay. They must not wait behind the retries of other keys (SPEC K4). */
export function isUntried({ failures, delays, history }: DeliveryRow): boolean {
  return failures + delays + history.length === 0;
}

export function linesOf({ state }: Pick<GroupView, 'state'>): readonly Line[] {
  return state.turns?.lines ?? [];
}

/**
 * The state without its lines, for a caller that reads the first parked row. That row is exact, while a line may still
 * record a message that was removed.
 */
export function withoutLines({ turns: _, ...state }: GroupState): GroupState {
  return state;
}

/** The `turns` of a change that stores these lines, or null if there are none. */
export function turnsOf(
  { state }: GroupView,
  lines: readonly Line[],
  scanMs = state.turns?.scanMs ?? 0,
): Turns | null {
  return lines.length === 0 ? null : { scanMs, lines };
}

/** Updates the lines in a versioned change that removes waiting messages, which may be in their rows. */
export function withParkedCounts(view: GroupView, change: GroupChange): GroupChange {
  const { structure, rows = [] } = change;
  if (view.state.totals.inLines === 0 || structure === undefined) return change;
  const lines = linesOf(view).map((line) => {
    if (line.parked === undefined) return line;
    const countIn = (row: DeliveryRow | undefined): number =>
      row?.line === line.hash ? countOf(row.runs) : 0;
    const count = rows.reduce(
      (sum, { before, after }) => sum + countIn(after) - countIn(before),
      line.parked.count,
    );
    return { ...line, parked: count > 0 ? { from: line.parked.from, count } : undefined };
  });
  return { ...change, structure: { ...structure, turns: turnsOf(view, lines) } };
}
