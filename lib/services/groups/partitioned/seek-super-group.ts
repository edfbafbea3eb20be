/** Seek and leave across all partitions of a group (SPEC S12, S16). */
import type { Placement } from '../../../core/log/position-warnings.ts';
import type { Components } from '../../components.ts';
import type { StartRequest } from '../../read/locate-start.ts';
import { inWaves } from '../../shared/in-waves.ts';
import { afterWrite } from '../../shared/log-error.ts';
import { type LeaveRequest, leaveGroup } from '../leave-group.ts';
import { seekGroup } from '../seek-group.ts';
import {
  loadFirstGroup,
  type PartitionGroup,
  partitionGroups,
  requireWholeGroup,
  type SuperGroupReference,
} from './partition-groups.ts';

export interface PartitionSeekResult extends Placement {
  readonly partition: PartitionGroup;
}

/** Not atomic across partitions. Retrying completes an interrupted seek. */
export async function seekSuperGroup(
  components: Components,
  reference: SuperGroupReference,
  to: Pick<StartRequest, 'position' | 'from'>,
): Promise<readonly PartitionSeekResult[]> {
  const { all } = await requireWholeGroup(components, reference);
  return await inWaves(all, async (partition) => {
    return { partition, ...(await seekGroup(components, partition.reference, to)) };
  }).catch(afterWrite);
}

/** Returns false if the member is not registered in any partition. */
export async function leaveSuperGroup(
  components: Components,
  reference: SuperGroupReference,
  request: LeaveRequest,
): Promise<boolean> {
  const partitions = await partitionGroups(components, reference);
  await loadFirstGroup(components, partitions);
  const left = await inWaves(partitions.all, (one) =>
    leaveGroup(components, one.reference, request),
  ).catch(afterWrite);
  return left.includes(true);
}
