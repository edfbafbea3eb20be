/**
 * A super stream's group consists of one group of the same name on each partition (SPEC SS1, S16). The first
 * partition's group is created first and deleted last, so conflicting declarations are detected there. Retrying an
 * interrupted request completes it.
 */
import { ANYONE } from '../../../core/access/permission.ts';
import type { GroupName } from '../../../core/groups/group.ts';
import {
  type Partition,
  partitionsOf,
  type SuperStreamName,
} from '../../../core/super-streams/super-stream.ts';
import { authorizeDeadLetters } from '../../access/authorize.ts';
import type { Components } from '../../components.ts';
import { requireDrainedLines } from '../../fairness/require-drained.ts';
import { inWaves } from '../../shared/in-waves.ts';
import { afterWrite, LogError, superStreamNotFound } from '../../shared/log-error.ts';
import { loadSuperStream } from '../../super-streams/super-streams.ts';
import type { DeclareRequest, GroupChange, GroupDeclaration } from '../declare-group.ts';
import { type ChangedGroup, changeGroup, declareGroup, deleteGroup } from '../declare-group.ts';
import { totalLeftBehind } from '../group-start.ts';
import type { GroupReference, LoadedGroup } from '../load-group.ts';
import { loadGroup, readGroup, withCorrectedTimes } from '../load-group.ts';

export interface SuperGroupReference {
  readonly superStream: SuperStreamName;
  readonly group: GroupName;
}

export interface PartitionGroup extends Partition {
  readonly reference: GroupReference;
}

/** `first` holds the settings and membership for all partitions. */
export interface PartitionGroups {
  readonly reference: SuperGroupReference;
  readonly all: readonly PartitionGroup[];
  readonly first: PartitionGroup;
}

export async function partitionGroups(
  components: Pick<Components, 'superStreams'>,
  reference: SuperGroupReference,
): Promise<PartitionGroups> {
  const { superStream, group } = reference;
  const { superStreamId, layout } = await loadSuperStream(components, superStream);
  const all = partitionsOf(superStream, superStreamId, layout).map((partition) => {
    return { ...partition, reference: { stream: partition.name, group } };
  });
  const [first] = all;
  if (first === undefined) throw superStreamNotFound(superStream);
  return { reference, all, first };
}

export async function loadFirstGroup(
  components: Pick<Components, 'log' | 'groups' | 'clock' | 'layout'>,
  partitions: PartitionGroups,
): Promise<LoadedGroup> {
  return await withCorrectedTimes(components, await readFirstGroup(components, partitions));
}

/** For a caller that only reports. */
export async function readFirstGroup(
  components: Pick<Components, 'log' | 'groups' | 'clock' | 'layout'>,
  { reference, first }: PartitionGroups,
): Promise<LoadedGroup> {
  const loaded = await readOrNone(components, first);
  if (loaded === undefined) throw superGroupNotFound(reference);
  return loaded;
}

/** Throws if any partition lacks the group, because results would be incomplete. */
export async function requireWholeGroup(
  components: Pick<Components, 'log' | 'groups' | 'clock' | 'superStreams' | 'layout'>,
  reference: SuperGroupReference,
): Promise<PartitionGroups> {
  const partitions = await partitionGroups(components, reference);
  const found = await inWaves(partitions.all, (one) => readOrNone(components, one));
  const lacking = partitions.all.filter((_, index) => found[index] === undefined);
  if (lacking.length === partitions.all.length) throw superGroupNotFound(reference);
  if (lacking.length > 0) throw incomplete(reference, lacking);
  return partitions;
}

async function readOrNone(
  components: Pick<Components, 'log' | 'groups' | 'clock' | 'layout'>,
  { reference }: PartitionGroup,
): Promise<LoadedGroup | undefined> {
  try {
    return await readGroup(components, reference);
  } catch (error) {
    if (error instanceof LogError && error.code === 'group_not_found') return undefined;
    throw error;
  }
}

/** Without settings, existing groups are unchanged and missing ones copy the first partition's settings. */
export async function declareSuperGroup(
  components: Components,
  reference: SuperGroupReference,
  { principal, settings, start }: Omit<DeclareRequest, 'defaults'>,
): Promise<GroupDeclaration> {
  // Precedes the lookup, so that a denial does not depend on it.
  authorizeDeadLetters(principal, reference.superStream, settings?.deadLetter);
  const requested = { principal, superStream: reference.superStream, settings, start };
  const { all, first } = await partitionGroups(components, reference);
  const { created, entry, placements, deadLeftBehind } = await declareGroup(
    components,
    first.reference,
    requested,
  );
  const others = { ...requested, defaults: entry.settings };
  const rest = await inWaves(all.slice(1), (one) =>
    declareGroup(components, one.reference, others),
  ).catch(afterWrite);
  return {
    created: created || rest.some((one) => one.created),
    entry,
    placements: [...placements, ...rest.flatMap((one) => one.placements)],
    deadLeftBehind: totalLeftBehind([{ deadLeftBehind }, ...rest]),
  };
}

export async function changeSuperGroup(
  components: Components,
  reference: SuperGroupReference,
  request: GroupChange,
): Promise<ChangedGroup> {
  const { all, first } = await requireWholeGroup(components, reference);
  const { superStream } = reference;
  // One partition must not refuse a change that another has taken.
  await inWaves(all.slice(1), async (one) => {
    const { entry, state } = await loadGroup(components, one.reference);
    if (state.totals.inLines > 0) requireDrainedLines(state, request.change(entry.settings));
  });
  const entry = await changeGroup(components, first.reference, { ...request, superStream });
  const others = await inWaves(all.slice(1), (one) =>
    changeGroup(components, one.reference, { principal: ANYONE, change: () => entry.settings }),
  ).catch(afterWrite);
  return { ...entry, before: [entry, ...others].flatMap(({ before }) => before) };
}

/** Returns false if no partition had the group. */
export async function deleteSuperGroup(
  components: Components,
  reference: SuperGroupReference,
): Promise<boolean> {
  const { all, first } = await partitionGroups(components, reference);
  const others = await inWaves(all.slice(1), (one) => deleteGroup(components, one.reference)).catch(
    afterWrite,
  );
  const isRemoved = await deleteGroup(components, first.reference).catch(afterWrite);
  return isRemoved || others.includes(true);
}

export function superGroupNotFound({ superStream, group }: SuperGroupReference): LogError {
  return new LogError(
    `group ${JSON.stringify(group)} does not exist on super stream ${JSON.stringify(superStream)}`,
    {
      code: 'group_not_found',
      details: { super_stream: superStream, group },
      hint: 'create it with PUT',
    },
  );
}

function incomplete(
  { superStream, group }: SuperGroupReference,
  lacking: readonly Partition[],
): LogError {
  return new LogError(
    `group ${JSON.stringify(group)} is missing on ${lacking.length} of the partitions; declare it again or delete it`,
    {
      code: 'group_not_found',
      details: { super_stream: superStream, group, lacking: lacking.map(({ name }) => name) },
    },
  );
}
