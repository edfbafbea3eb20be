/**
 * Members register with the first partition's group, whose member list determines the partition assignment (SPEC
 * S16). Overlapping assignments are safe: each partition lets only one member hold claims.
 */
import { type GroupSettings, UNNAMED_MEMBER } from '../../../core/groups/group.ts';
import type { GroupChange } from '../../../core/groups/group-change.ts';
import {
  assignedMember,
  type GroupState,
  memberBy,
  presentMembers,
} from '../../../core/groups/group-state.ts';
import { type GroupView, inLane, laneView } from '../../../core/groups/group-view.ts';
import { lanesOfMember } from '../../../core/groups/plan-lanes.ts';
import { isRegistered, planPresence, presenceLane } from '../../../core/groups/plan-receive.ts';
import { withVersionedRenewal } from '../../../core/groups/retention-hold.ts';
import { shortHash } from '../../../core/groups/short-hash.ts';
import type { Components } from '../../components.ts';
import { inWaves } from '../../shared/in-waves.ts';
import { type GroupMember, listMembers } from '../describe-group.ts';
import { type LoadedGroup, loadGroup, viewWithoutRows, withLanes } from '../load-group.ts';
import type { ReceiveRequest } from '../receive/receive-request.ts';
import { groupFull, memberRequired, requireReceiver } from '../receive/receive-request.ts';
import { retryGroupUpdate, saveChange } from '../save-change.ts';
import { loadFirstGroup, type PartitionGroups, readFirstGroup } from './partition-groups.ts';

export interface Assignment {
  /** Partition numbers, or undefined if the member may receive from all partitions. */
  readonly assigned: ReadonlySet<number> | undefined;
  /** The earliest time at which another member's presence expires. */
  readonly againMs: number | undefined;
  /** The first partition's group, as it was read for this assignment. */
  readonly first: LoadedGroup;
}

export interface AssignmentRequest
  extends Pick<ReceiveRequest, 'member' | 'leaseMs' | 'waitMs' | 'settle'> {
  /** This request already registered the member. If it has left since, it must not be registered again. */
  readonly wasRegistered: boolean;
}

/**
 * The share of its lease for which a short poll leaves a member present. The client sleeps for up to two thirds of the
 * lease, which leaves a quarter for latency (SPEC LR8).
 */
const SHORT_POLL_PRESENCE = 11 / 12;

/** Registers the member or renews its presence, and returns its partitions. */
export async function assignPartitions(
  components: Components,
  partitions: PartitionGroups,
  { member: named, leaseMs, waitMs, settle, wasRegistered }: AssignmentRequest,
): Promise<Assignment | 'left'> {
  const member = named ?? UNNAMED_MEMBER;
  const key = shortHash(member);
  const isShortPoll = waitMs === 0 && settle === undefined;
  return await retryGroupUpdate(components, async () => {
    const loaded = await loadFirstGroup(components, partitions);
    requireReceiver(loaded.entry, {});
    const view = await presenceView(components, loaded, key);
    if (wasRegistered && !isRegistered(view, key)) return 'left';
    const { mode, leaseMs: usualMs } = view.settings;
    if (mode === 'single_active' && named === undefined) throw memberRequired();
    const change = planRenewal(view, { key, leaseMs: leaseMs ?? usualMs }, isShortPoll);
    if (!isRegistered(view, key)) {
      await components.groups.saveMemberName(loaded.entry, key, member);
    }
    const state =
      change === undefined ? loaded.state : await saveChange(components, loaded, change);
    return (
      state && {
        ...assignmentOf(partitions, { mode, state, key, nowMs: view.nowMs }),
        first: loaded,
      }
    );
  });
}

function planRenewal(
  view: GroupView,
  { key, leaseMs }: { readonly key: string; readonly leaseMs: number },
  isShortPoll: boolean,
): GroupChange | undefined {
  const step = planPresence(view, { key, leaseMs });
  if (step.kind === 'full') throw groupFull(step, view.nowMs);
  if (step.change !== undefined || !isShortPoll) return step.change;
  const index = presenceLane(view, { key });
  const member = memberBy(laneView(view, index).state, key);
  if (member === undefined || member.untilMs - view.nowMs >= leaseMs * SHORT_POLL_PRESENCE)
    return undefined;
  const change = inLane(index, { members: [{ ...member, untilMs: view.nowMs + leaseMs }] });
  return withVersionedRenewal(view, change);
}

async function presenceView(
  components: Components,
  loaded: LoadedGroup,
  key: string,
): Promise<GroupView> {
  const view = viewWithoutRows(components, loaded);
  return await withLanes(components, { loaded, view }, [
    ...lanesOfMember(view.state, key),
    presenceLane(view, { key }),
  ]);
}

function assignmentOf(
  { all }: PartitionGroups,
  {
    mode,
    state,
    key,
    nowMs,
  }: {
    readonly mode: GroupSettings['mode'];
    readonly state: GroupState;
    readonly key: string;
    readonly nowMs: number;
  },
): Omit<Assignment, 'first'> {
  if (mode === 'shared') return { assigned: undefined, againMs: undefined };
  const present = presentMembers(state, nowMs);
  const order = memberBy(state, key)?.order;
  const own = all.filter(({ number }) => assignedMember(present, number) === order);
  const others = present.filter((one) => one.key !== key).map(({ untilMs }) => untilMs);
  return {
    assigned: new Set(own.map(({ number }) => number)),
    againMs: others.length === 0 ? undefined : Math.min(...others),
  };
}

export interface SuperGroupMember extends GroupMember {
  /** The assigned partitions. Absent in shared mode. */
  readonly partitions?: readonly number[];
}

/** Sums each member's claims across partitions, in registration order. */
export function joinMembers(
  perPartition: readonly (readonly GroupMember[])[],
  mode: 'shared' | 'single_active',
): readonly SuperGroupMember[] {
  const [registered = []] = perPartition;
  const byKey = Map.groupBy(perPartition.flat(), ({ key }) => key);
  return registered.map((member, index) => {
    const same = byKey.get(member.key) ?? [];
    const all = {
      ...member,
      inflight: same.reduce((sum, { inflight }) => sum + inflight, 0),
      claims: same.reduce((sum, { claims }) => sum + claims, 0),
    };
    if (mode === 'shared') return all;
    const partitions = [...perPartition.keys()].filter(
      (number) => number % registered.length === index,
    );
    return { ...all, isActive: partitions.length > 0, partitions };
  });
}

export async function listSuperGroupMembers(
  components: Components,
  partitions: PartitionGroups,
): Promise<readonly SuperGroupMember[]> {
  const { entry } = await readFirstGroup(components, partitions);
  const members = await inWaves(partitions.all, (one) => listMembers(components, one.reference));
  return joinMembers(members, entry.settings.mode);
}

/** Extends a member's registration to `untilMs`. */
export async function renewPresence(
  components: Components,
  { first }: PartitionGroups,
  { key, untilMs }: { readonly key: string; readonly untilMs: number },
): Promise<void> {
  await retryGroupUpdate(components, async () => {
    const registry = await loadGroup(components, first.reference);
    const view = await presenceView(components, registry, key);
    const index = presenceLane(view, { key });
    const member = memberBy(laneView(view, index).state, key);
    if (member === undefined || member.untilMs >= untilMs) return true;
    const change = inLane(index, { members: [{ ...member, untilMs }] });
    return await saveChange(components, registry, withVersionedRenewal(view, change));
  });
}
