/**
 * Records in one partition's group that a lease runs in another partition, so that a reader of that group need not read
 * them all. A retried request relies on this to find its claim (SPEC S2), and the retention of 0.10.0 to see that the
 * group is in use (SPEC T30).
 */

import { nextStructure } from '../../../core/groups/plan-maintenance.ts';
import type { Components } from '../../components.ts';
import { type LoadedGroup, loadGroup, viewWithoutRows } from '../load-group.ts';
import { retryGroupUpdate, saveChange } from '../save-change.ts';
import { loadFirstGroup, type PartitionGroup, type PartitionGroups } from './partition-groups.ts';

/** One write flags all diversions in this time. */
const DIVERSION_SLACK_MS = 30_000;

export interface PartitionLease {
  readonly partition: PartitionGroup;
  readonly deadlineMs: number;
}

/** The flag only moves forward, so `group` may be outdated. */
export async function flagDiversion(
  components: Components,
  group: LoadedGroup,
  { partition, deadlineMs }: PartitionLease,
): Promise<void> {
  const isFlagged = ({ state }: LoadedGroup) => (state.divertedUntilMs ?? 0) >= deadlineMs;
  if (group.stream.streamId === partition.streamId || isFlagged(group)) return;
  await retryGroupUpdate(components, async () => {
    const loaded = await loadGroup(components, group.reference);
    const structure = {
      ...nextStructure(viewWithoutRows(components, loaded)),
      divertedUntilMs: deadlineMs + DIVERSION_SLACK_MS,
    };
    return isFlagged(loaded) || (await saveChange(components, loaded, { structure }));
  });
}

/**
 * Under `inactive_after`, flags the lease in the first partition. The retention of 0.10.0, which may run on the same
 * table, reads no other partition, and would remove unread messages during a claim without this copy. `known`
 * is the group of any partition, and saves a read if it is that of the first.
 */
export async function flagUse(
  components: Components,
  { partitions, known }: { readonly partitions: PartitionGroups; readonly known: LoadedGroup },
  lease: PartitionLease,
): Promise<void> {
  if (known.entry.settings.inactiveAfterMs === undefined) return;
  const isFirst = known.stream.streamId === partitions.first.streamId;
  const first = isFirst ? known : await loadFirstGroup(components, partitions);
  await flagDiversion(components, first, lease);
}
