/** Writes a group change, keeping the row cache, waiting receivers and metrics up to date. */
import type { DeliveryRow } from '../../core/groups/delivery-row.ts';
import type { GroupChange } from '../../core/groups/group-change.ts';
import type { GroupState } from '../../core/groups/group-state.ts';
import { countOf, endOfRuns, firstOf } from '../../core/groups/offset-runs.ts';
import type { LogMetrics } from '../shared/log-metrics.ts';
import type { GroupWatches } from './group-watches.ts';
import { groupNotFound, type LoadedGroup } from './load-group.ts';
import type { OpenRows } from './open-rows.ts';

export interface WriteDependencies {
  readonly openRows: OpenRows;
  readonly groupWatches: GroupWatches;
  readonly metrics: LogMetrics;
}

/** Returns the latest known state of the root, or undefined on a conflict. */
export async function writeChange(
  { openRows, groupWatches, metrics }: WriteDependencies,
  { entry, reference, state }: LoadedGroup,
  change: GroupChange,
): Promise<GroupState | undefined> {
  const outcome = await openRows.change(entry, change);
  if (outcome.kind === 'gone') throw groupNotFound(reference);
  if (outcome.kind === 'conflict') return undefined;
  groupWatches.wake(reference);
  metrics.deadMessages.add(countNewlyDead(change));
  const { stream, group } = reference;
  for (const { reason, runs } of change.drops ?? [])
    metrics.reportDrop({
      reason,
      count: countOf(runs),
      ...(entry.settings.queue ? { queue: stream } : { stream, group }),
      offsets: [firstOf(runs), endOfRuns(runs) - 1],
    });
  return outcome.state ?? state;
}

/** Counts the messages that the change marks as dead. */
function countNewlyDead({ rows = [] }: GroupChange): number {
  const dead = (row: DeliveryRow | undefined) => (row?.state === 'dead' ? countOf(row.runs) : 0);
  const more = rows.reduce((sum, { before, after }) => sum + dead(after) - dead(before), 0);
  return Math.max(more, 0);
}
