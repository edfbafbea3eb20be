/** Consumer groups across all partitions of a super stream (SPEC S16). */

import { LIST_LIMIT_DEFAULT } from '../../../core/log/limits.ts';
import type { SuperStreamName } from '../../../core/super-streams/super-stream.ts';
import type { GroupEntry } from '../../../ports/groups.ts';
import { searchFor } from '../../../services/groups/message-search.ts';
import type { SuperDeliveryQuery } from '../../../services/groups/partitioned/describe-super-group.ts';
import {
  describeSuperGroup,
  listSuperDeliveries,
  listSuperGroups,
} from '../../../services/groups/partitioned/describe-super-group.ts';
import type {
  PartitionGroup,
  SuperGroupReference,
} from '../../../services/groups/partitioned/partition-groups.ts';
import {
  changeSuperGroup,
  declareSuperGroup,
  deleteSuperGroup,
  requireWholeGroup,
  superGroupNotFound,
} from '../../../services/groups/partitioned/partition-groups.ts';
import type { SuperGroupMember } from '../../../services/groups/partitioned/partition-members.ts';
import { listSuperGroupMembers } from '../../../services/groups/partitioned/partition-members.ts';
import type { SuperReceived } from '../../../services/groups/partitioned/receive-from-partitions.ts';
import { receiveFromPartitions } from '../../../services/groups/partitioned/receive-from-partitions.ts';
import {
  leaveSuperGroup,
  seekSuperGroup,
} from '../../../services/groups/partitioned/seek-super-group.ts';
import {
  extendInPartition,
  settleInPartition,
} from '../../../services/groups/partitioned/settle-in-partition.ts';
import { loadPartitionEntries } from '../../../services/removals/plan-changes.ts';
import { checkGroupFilter } from '../../../services/shared/check-filter.ts';
import { STREAM_ERRORS } from '../openapi/operation.ts';
import { serializePushWithKeys } from '../push/push.schemas.ts';
import { serializeKept } from '../queues/kept.ts';
import type { Json } from '../schemas/lazy.ts';
import { serializePage } from '../shared/lists.ts';
import type { PathParams } from '../shared/path-parameters.ts';
import type { Route } from '../shared/route.ts';
import { claimRoutes } from './claims.routes.ts';
import {
  serializeCounts,
  serializeDelivery,
  serializeGroupEntry,
  serializeMember,
  serializeProgress,
  serializeSeek,
} from './group-json.ts';
import { returning } from './group-target.ts';
import { deliveryRoutes, groupRoutes } from './groups.routes.ts';
import type { ReceivedResponse } from './received-json.ts';
import { superRetryBody, withoutOffsets } from './retry.schemas.ts';
import {
  superDeliveriesQuerySchema,
  superDeliveryList,
  superGroupDescription,
  superGroupEntry,
  superGroupList,
  superMemberList,
  superReceived,
  superRedriveSchema,
  superSeekResult,
} from './super-group.schemas.ts';
import { serializeTopKeys } from './top-keys.ts';

const PARTIAL = 'Applies to every partition. After a partial failure, retry to finish.';

const target = {
  path: '/v1/super-streams/:super_stream/groups/:group',
  tag: 'Groups',
  errors: ['super_stream_not_found', 'group_not_found', ...STREAM_ERRORS],
  reference: ({ super_stream, group }: PathParams): SuperGroupReference => ({
    superStream: super_stream,
    group,
  }),
  operations: {
    list: ['listSuperGroups', 'List super stream groups', 'Reads the first partition.'],
    declare: [
      'declareSuperGroup',
      'Declare a super stream group',
      `${PARTIAL} \`start\`, \`max_in_flight\` and the claim limit apply per partition.\n\nIn \`single_active\` mode with n members in join order, member i gets the partitions p where p mod n = i. After a rebalance, the new owner starts once the previous owner has no open claim.`,
    ],
    get: [
      'getSuperGroup',
      'Get a super stream group',
      'Reports totals and each partition. If some partitions lack the group, returns 404 with their names in `lacking`.',
    ],
    change: [
      'changeSuperGroup',
      'Update a super stream group',
      `${PARTIAL} All partitions get the settings of the first.`,
    ],
    delete: ['deleteSuperGroup', 'Delete a super stream group', PARTIAL],
    receive: [
      'receiveFromPartitions',
      'Receive from a super stream',
      'Each batch comes from one of the member’s partitions, in rotation. `settle` may refer to any partition. The claim limit applies per partition; 429 means that all have reached it.',
    ],
    ack: ['acknowledgeInPartition', 'Ack super stream messages'],
    nack: ['rejectInPartition', 'Nack super stream messages'],
    release: ['releaseInPartition', 'Release unstarted super stream messages'],
    extend: ['extendInPartition', 'Extend a super stream lease'],
    leave: ['leaveSuperGroup', 'Leave a super stream group'],
    seek: ['seekSuperGroup', 'Seek a super stream group', PARTIAL],
    redrive: ['redriveSuperGroup', 'Redrive dead super stream messages'],
    retry: ['retryInSuperGroup', 'Retry waiting super stream messages now'],
    discard: ['discardInSuperGroup', 'Discard dead super stream messages'],
    errors: ['countSuperErrors', 'Count a super stream group’s dead messages by error type'],
    deliveries: ['listSuperDeliveries', 'List super stream deliveries'],
    members: ['listSuperMembers', 'List super stream group members'],
  },
} as const;

export const superGroupRoutes: readonly Route[] = [
  ...groupRoutes<SuperGroupReference>({
    ...target,
    declare: declareSuperGroup,
    change: changeSuperGroup,
    async streams(components, reference) {
      await requireWholeGroup(components, reference);
      return await loadPartitionEntries(components, reference.superStream);
    },
    remove: deleteSuperGroup,
    notFound: superGroupNotFound,
    entry: returning(superGroupEntry, async (_, { superStream }, entry) =>
      serializeEntry(superStream, entry),
    ),
    list: returning(superGroupList, async (components, { super_stream: name }, query) =>
      serializePage(await listSuperGroups(components, name, query), (entry) =>
        serializeEntry(name, entry),
      ),
    ),
    describe: returning(superGroupDescription, async (components, reference) => {
      const group = await describeSuperGroup(components, reference);
      const warnings = await checkGroupFilter(components, group.entry);
      return {
        ...serializeEntry(reference.superStream, group.entry),
        ...serializeCounts(group),
        ...(await serializeKept(
          components,
          group.partitions.map(({ description }) => description.letterSource),
        )),
        ...(await serializeTopKeys(
          components,
          group.partitions.map(({ description }) => description),
        )),
        ...(await serializePushWithKeys(components, group)),
        ...(warnings.length > 0 && { warnings }),
        members: group.members.map(serializeSuperMember),
        partitions: group.partitions.map(({ partition, description }) => ({
          ...serializePartition(partition),
          group_id: description.entry.groupId,
          ...serializeProgress(description),
        })),
      };
    }),
  }),
  ...deliveryRoutes<SuperGroupReference, ReturnType<typeof superDeliveriesQuerySchema>>({
    ...target,
    seek: returning(superSeekResult, async (components, reference, { to, onMoved }) => {
      const results = await seekSuperGroup(components, reference, to);
      onMoved(results);
      return {
        partitions: results.map((result) => ({
          ...serializePartition(result.partition),
          ...serializeSeek(result),
        })),
      };
    }),
    redriveBody: withoutOffsets(superRedriveSchema, {
      optional: true,
      example: { reason: 'rejected' },
    }),
    retryBody: superRetryBody,
    async partitions(components, reference) {
      const { all } = await requireWholeGroup(components, reference);
      return all.map((one) => one.reference);
    },
    deliveriesQuery: superDeliveriesQuerySchema,
    deliveries: returning(superDeliveryList, async (components, reference, query) => {
      const { status, start_after, limit = LIST_LIMIT_DEFAULT } = query;
      const page = await listSuperDeliveries(components, reference, {
        ...(status && { status }),
        ...(start_after !== undefined && { after: parseDeliveryCursor(start_after) }),
        limit,
        search: searchFor(components, query),
      });
      const { searchedTo: last } = page;
      return {
        ...serializePage(page, (item) => ({
          partition: item.partition,
          ...serializeDelivery(item, query.principal),
        })),
        ...(last && { next_start_after: `${last.partition}-${last.offset}` }),
      };
    }),
    members: returning(superMemberList, async (components, reference) => {
      const partitions = await requireWholeGroup(components, reference);
      const members = await listSuperGroupMembers(components, partitions);
      return { items: members.map(serializeSuperMember), has_more: false as const };
    }),
  }),
  ...claimRoutes<SuperGroupReference>({
    ...target,
    exampleClaim: '0.019ad0c4e3a00123456789abcdef0123-1',
    receivedSchema: superReceived,
    receive: (...args) => receiveFromPartitions(...args).then(receivedFromPartition),
    settle: settleInPartition,
    extend: extendInPartition,
    leave: leaveSuperGroup,
  }),
];

function serializeEntry(name: SuperStreamName, entry: GroupEntry): Json<typeof superGroupEntry> {
  return { ...serializeGroupEntry(entry), super_stream: name };
}

function parseDeliveryCursor(text: string): NonNullable<SuperDeliveryQuery['after']> {
  const [partition = '', offset = ''] = text.split('-', 2);
  return { partition: Number(partition), offset: Number(offset) };
}

function serializeSuperMember({ partitions, ...member }: SuperGroupMember) {
  return { ...serializeMember(member), ...(partitions && { partitions }) };
}

function receivedFromPartition({
  partition,
  committed,
  ...received
}: SuperReceived): ReceivedResponse {
  const location = partition ? serializePartition(partition) : { partition: null, stream: null };
  return { ...received, committed: committed ?? null, location };
}

function serializePartition({ number, name }: PartitionGroup) {
  return { partition: number, stream: name };
}
