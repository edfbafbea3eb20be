/** Describes a super stream's group, per partition and in total (SPEC S10, S16). */
import { partitionName, type SuperStreamName } from '../../../core/super-streams/super-stream.ts';
import type { GroupEntry } from '../../../ports/groups.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import type { Components } from '../../components.ts';
import { joinPushStates, type PushState } from '../../push/push-state.ts';
import { inWaves } from '../../shared/in-waves.ts';
import type { ListPage } from '../../shared/list-page.ts';
import { loadSuperStream } from '../../super-streams/super-streams.ts';
import { describeGroup, type GroupDescription, listGroups } from '../describe-group.ts';
import { type Delivery, type DeliveryQuery, listDeliveries } from '../list-deliveries.ts';
import {
  type PartitionGroup,
  readFirstGroup,
  requireWholeGroup,
  type SuperGroupReference,
} from './partition-groups.ts';
import { joinMembers, type SuperGroupMember } from './partition-members.ts';

type Totals = Pick<
  GroupDescription,
  'depth' | 'lag' | 'ready' | 'inflight' | 'deferred' | 'dead' | 'dropped'
>;

export interface SuperGroupDescription extends Totals {
  readonly entry: GroupEntry;
  /** The maximum across partitions. */
  readonly lagMs: number;
  readonly members: readonly SuperGroupMember[];
  readonly push?: PushState | undefined;
  readonly partitions: readonly {
    readonly partition: PartitionGroup;
    readonly description: GroupDescription;
  }[];
}

export async function describeSuperGroup(
  components: Components,
  reference: SuperGroupReference,
): Promise<SuperGroupDescription> {
  const whole = await requireWholeGroup(components, reference);
  const { entry } = await readFirstGroup(components, whole);
  const partitions = await inWaves(whole.all, async (partition) => {
    return { partition, description: await describeGroup(components, partition.reference) };
  });
  const descriptions = partitions.map(({ description }) => description);
  const members = descriptions.map((one) => one.members);
  return {
    entry,
    ...totals(descriptions),
    lagMs: Math.max(...descriptions.map(({ lagMs }) => lagMs)),
    members: joinMembers(members, entry.settings.mode),
    push: joinPushStates(descriptions.map(({ push }) => push)),
    partitions,
  };
}

function totals(all: readonly GroupDescription[]): Totals {
  const sum = { depth: 0, lag: 0, ready: 0, inflight: 0, deferred: 0, dead: 0, dropped: 0 };
  for (const { depth, lag, ready, inflight, deferred, dead, dropped } of all) {
    sum.depth += depth;
    sum.lag += lag;
    sum.ready += ready;
    sum.inflight += inflight;
    sum.deferred += deferred;
    sum.dead += dead;
    sum.dropped += dropped;
  }
  return sum;
}

/** Lists the groups of the first partition. */
export async function listSuperGroups(
  components: Components,
  superStream: SuperStreamName,
  query: ListQuery,
): Promise<ListPage<GroupEntry>> {
  await loadSuperStream(components, superStream);
  const { items, ...page } = await listGroups(components, partitionName(superStream, 0), query);
  return { ...page, items: items.map(({ entry }) => entry) };
}

export interface PartitionDelivery extends Delivery {
  readonly partition: number;
}

export interface SuperDeliveryQuery extends Omit<DeliveryQuery, 'from'> {
  /** Exclusive start of the page. */
  readonly after?: { readonly partition: number; readonly offset: number };
}

/** The highest offset that `start_after` takes. */
const PARTITION_END = 10 ** 15 - 1;

export interface SuperDeliveryPage {
  readonly items: readonly PartitionDelivery[];
  readonly hasMore: boolean;
  /** Set if a search stopped before the page was full. */
  readonly searchedTo?: SuperDeliveryQuery['after'];
}

/** Lists deliveries by partition, then by offset. */
export async function listSuperDeliveries(
  components: Components,
  reference: SuperGroupReference,
  { after, limit, ...query }: SuperDeliveryQuery,
): Promise<SuperDeliveryPage> {
  const { all } = await requireWholeGroup(components, reference);
  const items: PartitionDelivery[] = [];
  for (const { number, reference: one } of all.slice(after?.partition ?? 0)) {
    const from = number === after?.partition ? after.offset + 1 : 0;
    const left = limit - items.length;
    // When the page is full, fetch one item to learn whether more exist.
    const page = await listDeliveries(components, one, {
      ...query,
      from,
      limit: Math.max(left, 1),
    });
    if (left === 0 && page.items.length > 0) return { items, hasMore: true };
    items.push(...page.items.map((item) => ({ ...item, partition: number })));
    if (page.searchedTo !== undefined)
      return { items, hasMore: true, searchedTo: { partition: number, offset: page.searchedTo } };
    if (page.hasMore) return { items, hasMore: true };
    const isLast = number === all.length - 1;
    if (query.search && !isLast && !(await query.search.mayContinue()))
      return { items, hasMore: true, searchedTo: { partition: number, offset: PARTITION_END } };
  }
  return { items, hasMore: false };
}
