/**
 * Turns a queue's undelivered messages in rows into new messages again, so that a scan finds all their keys (SPEC K4).
 * A release, or a removal of the messages around them, leaves them in rows, of which only the first few take turns.
 */
import { withRuns } from '../groups/delivery-row.ts';
import { type GroupChange, rowChanges } from '../groups/group-change.ts';
import { type GroupView, type IdleRow, idleRows } from '../groups/group-view.ts';
import { countOf, unionOf, without } from '../groups/offset-runs.ts';
import { nextStructure } from '../groups/plan-maintenance.ts';
import { isUntried, linesOf, turnsOf } from './group-lines.ts';
import { GAPS_MAX } from './plan-scan.ts';
import { RETRIES_MAX, standingsOf, unreadFresh } from './standings.ts';

/**
 * Moves some undelivered messages of a queue from their row to the unscanned offsets. A group cannot do that, because
 * its `committed` has passed its rows.
 */
export function planRejoin(view: GroupView): GroupChange | undefined {
  const { settings, state } = view;
  if (!settings.queue || settings.fairness !== 'key' || state.lanes) return undefined;
  const idle = partlyHiddenRow(view);
  // The scan must keep up, or the root would grow and the newest messages would go unread.
  if (!idle || unreadFresh(standingsOf(view)).length >= GAPS_MAX / 4) return undefined;
  const runs = idle.runs.slice(0, GAPS_MAX / 2);
  const remainder = withRuns(idle.row, without(idle.row.runs, runs));
  // Only a scan may add waiting lines, because it keeps to their limit.
  const lines = linesOf(view)
    .map((line) => ({ ...line, runs: without(line.runs, runs) }))
    .filter((line) => line.runs.length > 0 || line.parked);
  return {
    structure: {
      ...nextStructure(view),
      reserved: unionOf(state.reserved ?? [], runs),
      turns: turnsOf(view, lines, 0),
    },
    rows: rowChanges([idle.row], remainder ? [remainder] : []),
  };
}

/** The first row without a delivery that has more messages than its share of the turns, and none that are trimmed. */
function partlyHiddenRow(view: GroupView): IdleRow | undefined {
  const idle = idleRows(view);
  const share = Math.ceil(RETRIES_MAX / idle.length);
  return idle.find(
    ({ row, runs }) => isUntried(row) && countOf(runs) > share && view.rows.includes(row),
  );
}
