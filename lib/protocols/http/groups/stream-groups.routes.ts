/** Consumer groups on a single stream. */

import type { StreamName } from '../../../core/log/ids.ts';
import { LIST_LIMIT_DEFAULT, SETTLEMENT_BODY_BYTES_MAX } from '../../../core/log/limits.ts';
import type { GroupEntry } from '../../../ports/groups.ts';
import { changeGroup, declareGroup, deleteGroup } from '../../../services/groups/declare-group.ts';
import { describeGroup, listGroups, listMembers } from '../../../services/groups/describe-group.ts';
import { leaveGroup } from '../../../services/groups/leave-group.ts';
import { listDeliveries } from '../../../services/groups/list-deliveries.ts';
import type { GroupReference } from '../../../services/groups/load-group.ts';
import { groupNotFound } from '../../../services/groups/load-group.ts';
import { searchFor } from '../../../services/groups/message-search.ts';
import { receiveClaim } from '../../../services/groups/receive/receive-claim.ts';
import { seekGroup } from '../../../services/groups/seek-group.ts';
import { extendClaim, settleClaim } from '../../../services/groups/settle-claim.ts';
import { loadStreamEntry } from '../../../services/removals/plan-changes.ts';
import { checkGroupFilter } from '../../../services/shared/check-filter.ts';
import { checkOffsets } from '../../../services/shared/check-offsets.ts';
import { STREAM_ERRORS } from '../openapi/operation.ts';
import { serializePushWithKeys } from '../push/push.schemas.ts';
import { serializeKept } from '../queues/kept.ts';
import type { Json } from '../schemas/lazy.ts';
import { jsonBody } from '../shared/control-body.ts';
import { serializePage } from '../shared/lists.ts';
import type { PathParams } from '../shared/path-parameters.ts';
import type { Route } from '../shared/route.ts';
import {
  deliveriesQuerySchema,
  deliveryList,
  received,
  redriveSchema,
  seekResult,
} from './claim.schemas.ts';
import { claimRoutes } from './claims.routes.ts';
import { groupDescription, groupEntry, groupList, memberList } from './group.schemas.ts';
import {
  serializeDelivery,
  serializeGroupEntry,
  serializeMember,
  serializeProgress,
  serializeSeek,
} from './group-json.ts';
import { returning } from './group-target.ts';
import { deliveryRoutes, groupRoutes } from './groups.routes.ts';
import { retryBody } from './retry.schemas.ts';
import { serializeTopKeys } from './top-keys.ts';

const target = {
  path: '/v1/streams/:stream/groups/:group',
  tag: 'Groups',
  errors: ['group_not_found', ...STREAM_ERRORS],
  reference: ({ stream, group }: PathParams): GroupReference => ({ stream, group }),
  operations: {
    list: ['listGroups', 'List groups'],
    declare: ['declareGroup', 'Declare a group'],
    get: ['getGroup', 'Get a group'],
    change: ['changeGroup', 'Update a group'],
    delete: ['deleteGroup', 'Delete a group'],
    receive: ['receive', 'Receive messages'],
    ack: ['acknowledgeClaim', 'Acknowledge (ack) messages'],
    nack: ['rejectClaim', 'Reject (nack) messages'],
    release: ['releaseClaim', 'Release unstarted messages'],
    extend: ['extendClaim', 'Extend a lease'],
    leave: ['leaveGroup', 'Leave a group'],
    seek: ['seekGroup', 'Seek to a position'],
    redrive: ['redriveGroup', 'Redrive dead messages'],
    retry: ['retryInGroup', 'Retry waiting messages now'],
    discard: ['discardInGroup', 'Discard dead messages'],
    errors: ['countErrors', 'Count dead messages by error type'],
    deliveries: ['listDeliveries', 'List deliveries'],
    members: ['listMembers', 'List members'],
  },
} as const;

export const streamGroupRoutes: readonly Route[] = [
  ...groupRoutes<GroupReference>({
    ...target,
    declare: declareGroup,
    change: changeGroup,
    streams: async (components, { stream }) => [await loadStreamEntry(components, stream)],
    remove: deleteGroup,
    streamOf: ({ stream }) => stream,
    notFound: groupNotFound,
    entry: returning(groupEntry, async (_, { stream }, entry) => serializeEntry(stream, entry)),
    list: returning(groupList, async (components, { stream }, query) =>
      serializePage(await listGroups(components, stream, query), (group) => ({
        ...serializeEntry(stream, group.entry),
        committed: group.committed,
        claimed: group.claimed,
        lag: { messages: group.lag },
        inflight: group.inflight,
      })),
    ),
    describe: returning(groupDescription, async (components, reference) => {
      const group = await describeGroup(components, reference);
      const warnings = await checkGroupFilter(components, group.entry);
      return {
        ...serializeEntry(reference.stream, group.entry),
        ...serializeProgress(group),
        ...(await serializeKept(components, [group.letterSource])),
        ...(await serializeTopKeys(components, [group])),
        ...(await serializePushWithKeys(components, group)),
        ...(warnings.length > 0 && { warnings }),
        members: group.members.map(serializeMember),
      };
    }),
  }),
  ...claimRoutes<GroupReference>({
    ...target,
    exampleClaim: '019ad0c4e3a00123456789abcdef0123-1',
    receivedSchema: received,
    receive: receiveClaim,
    settle: settleClaim,
    extend: extendClaim,
    leave: leaveGroup,
  }),
  ...deliveryRoutes<GroupReference, ReturnType<typeof deliveriesQuerySchema>>({
    ...target,
    seek: returning(seekResult, async (components, reference, { to, onMoved }) => {
      const placement = await seekGroup(components, reference, to);
      onMoved([placement]);
      return serializeSeek(placement);
    }),
    redriveBody: jsonBody(redriveSchema, {
      optional: true,
      example: { reason: 'rejected' },
      bytesMax: SETTLEMENT_BODY_BYTES_MAX,
    }),
    retryBody,
    partitions: async (_, reference) => [reference],
    deliveriesQuery: deliveriesQuerySchema,
    deliveries: returning(deliveryList, async (components, reference, query) => {
      const { status, start_after: after = -1, limit = LIST_LIMIT_DEFAULT } = query;
      await checkOffsets(components, reference.stream, { start_after: after });
      const options = {
        ...(status && { status }),
        from: after + 1,
        limit,
        search: searchFor(components, query),
      };
      const page = await listDeliveries(components, reference, options);
      return {
        ...serializePage(page, (item) => serializeDelivery(item, query.principal)),
        ...(page.searchedTo !== undefined && { next_start_after: page.searchedTo }),
      };
    }),
    members: returning(memberList, async (components, reference) => ({
      items: (await listMembers(components, reference)).map(serializeMember),
      has_more: false as const,
    })),
  }),
];

function serializeEntry(stream: StreamName, entry: GroupEntry): Json<typeof groupEntry> {
  return { ...serializeGroupEntry(entry), stream, group_id: entry.groupId };
}
