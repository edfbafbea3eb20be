/** Finds the messages that a new group would send again to a target that another group has sent or will send them to (SPEC GS4, GS5). */

import type { GroupName, GroupSettings } from '../../core/groups/group.ts';
import type { GroupState } from '../../core/groups/group-state.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { hasSameFilter } from '../../core/policies/group-definition.ts';
import { hasSameDestination, type PushTarget } from '../../core/push/target.ts';
import type { GroupEntry } from '../../ports/groups.ts';
import type { Components } from '../components.ts';
import { describeGroup } from '../groups/describe-group.ts';
import { type NewGroupStart, resolveStart } from '../groups/group-start.ts';
import { ignoreGone, readGroup } from '../groups/load-group.ts';
import { inWaves } from '../shared/in-waves.ts';
import { loadStream } from '../streams/load-stream.ts';

/** The first target of a group on one stream or partition. */
export interface NewTarget {
  readonly stream: StreamName;
  readonly superStream: string | undefined;
  readonly group: GroupName;
  readonly settings: GroupSettings;
  readonly target: PushTarget;
  /** Set if the group does not exist yet. */
  readonly start?: NewGroupStart | undefined;
  /** The other groups of the stream. */
  readonly siblings: readonly Sibling[];
}

type Sender = Pick<GroupEntry, 'settings' | 'push'>;

interface Sibling extends GroupEntry {
  /** Set if the same import changes the group. */
  readonly imported?: Sender | undefined;
}

export interface Repeat {
  readonly kind: 'stream' | 'super_stream';
  readonly name: string;
  readonly group: string;
  readonly deliveredBy: string;
  /** An upper bound, because it ignores the filter and where the other group started. */
  readonly messages: number;
  /** The other group keeps its target, which then gets each new message twice. */
  readonly doubles: boolean;
}

/** Adds up the partitions of a super stream. */
export async function findRepeats(
  components: Components,
  targets: readonly NewTarget[],
): Promise<readonly Repeat[]> {
  const pairs = targets.flatMap((added) => {
    const isAlike = ({ push, settings }: Sender): boolean =>
      hasSameDestination(push, added.target) && hasSameFilter(settings, added.settings);
    return added.siblings
      .filter(({ push }) => push)
      .map((sibling) => ({
        added,
        deliveredBy: sibling.name,
        // A target that the import replaces has still had its messages.
        wasAlike: isAlike(sibling),
        doubles: isAlike(sibling.imported ?? sibling),
      }))
      .filter(({ wasAlike, doubles }) => wasAlike || doubles);
  });
  const counted = await inWaves(pairs, async ({ added, wasAlike, ...pair }): Promise<Repeat> => {
    const { stream, superStream, group } = added;
    const messages = wasAlike
      ? await countRepeated(components, added, pair.deliveredBy).catch(ignoreGone)
      : 0;
    const kind = superStream === undefined ? 'stream' : 'super_stream';
    return { kind, name: superStream ?? stream, group, ...pair, messages: messages ?? 0 };
  });
  const totals = new Map<string, Repeat>();
  for (const { messages, doubles, ...pair } of counted) {
    if (messages === 0 && !doubles) continue;
    const key = JSON.stringify(pair);
    const { messages: others = 0, doubles: isDoubled = false } = totals.get(key) ?? {};
    totals.set(key, { ...pair, messages: messages + others, doubles: doubles || isDoubled });
  }
  return [...totals.values()];
}

/** Reads the other group first, so that its progress meanwhile cannot count against a start at that group or at the end. */
async function countRepeated(
  components: Components,
  added: NewTarget,
  deliveredBy: GroupName,
): Promise<number> {
  const other = { stream: added.stream, group: deliveredBy };
  if (!hasDelivered((await readGroup(components, other)).state)) return 0;
  const { oldest, committed } = await describeGroup(components, other);
  const start = await startOf(components, added);
  return start === undefined ? 0 : Math.max((oldest ?? committed) - start, 0);
}

/** Undefined if the group is not new. */
async function startOf(
  components: Components,
  { stream: name, group, start }: NewTarget,
): Promise<number | undefined> {
  if (start === undefined) {
    const { state, stream } = await readGroup(components, { stream: name, group });
    return isNew(state) ? Math.max(state.claimed, stream.first) : undefined;
  }
  const stream = await loadStream(components, name);
  return (await resolveStart(components, { ...stream, name }, start)).offset;
}

/** Since its creation or its last seek. */
function hasDelivered({ settled, lanes = [] }: GroupState): boolean {
  return settled.size > 0 || lanes.length > 0;
}

/** A seek is a deliberate choice of what the target gets. */
function isNew(state: GroupState): boolean {
  return state.epoch === 1 && !hasDelivered(state);
}
