/** Writes a group change, keeping the row cache, waiting receivers and metrics up to date. */
import type { DeliveryRow } from '../../core/groups/delivery-row.ts';
import type { GroupChange } from '../../core/groups/group-change.ts';
import type { GroupState } from '../../core/groups/group-state.ts';
import { countOf, endOfRuns, firstOf } from '../../core/groups/offset-runs.ts';
import type { Clock } from '../../ports/clock.ts';
import { isAskedFor, type LogMetrics } from '../shared/log-metrics.ts';
import type { GroupWatches } from './group-watches.ts';
import { groupNotFound, type LoadedGroup, logNames } from './load-group.ts';
import type { OpenRows } from './open-rows.ts';

export interface WriteDependencies {
  readonly openRows: OpenRows;
  readonly groupWatches: GroupWatches;
  readonly metrics: LogMetrics;
  readonly clock: Clock;
}

/** Returns the latest known state of the root, or undefined on a conflict. */
export async function writeChange(
  { openRows, groupWatches, metrics, clock }: WriteDependencies,
  { entry, reference, state }: LoadedGroup,
  change: GroupChange,
): Promise<GroupState | undefined> {
  const outcome = await openRows.change(entry, change);
  if (outcome.kind === 'gone') throw groupNotFound(reference);
  if (outcome.kind === 'conflict') return undefined;
  groupWatches.wake(reference);
  const died = countNewlyDead(change);
  if (died > 0) {
    metrics.deadMessages.add(died);
    const count = entry.settings.queue ? countNewlyDead(change, isAskedFor) : died;
    if (count > 0) metrics.reportDeaths({ ...logNames(reference), count }, clock.nowMs());
  }
  for (const { reason, runs } of change.drops ?? [])
    metrics.reportDrop({
      reason,
      count: countOf(runs),
      ...logNames(reference),
      offsets: [firstOf(runs), endOfRuns(runs) - 1],
    });
  return outcome.state ?? state;
}

/** Counts the messages that the change marks as dead. */
function countNewlyDead({ rows = [] }: GroupChange, ignores?: (reason: string) => boolean): number {
  const dead = (row: DeliveryRow | undefined) =>
    row?.state === 'dead' && !ignores?.(row.reason) ? countOf(row.runs) : 0;
  const more = rows.reduce((sum, { before, after }) => sum + dead(after) - dead(before), 0);
  return Math.max(more, 0);
}
