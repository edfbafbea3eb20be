/** Group schemas that differ for super streams (SPEC S2, S10, S16). */
import * as z from 'zod';
import { pushField } from '../push/push.schemas.ts';
import { keptField } from '../queues/kept.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, timeValue } from '../schemas/log-values.ts';
import { listOf } from '../shared/lists.ts';
import { warningList } from '../shared/warnings.ts';
import { partitionNumber } from '../super-streams/super-stream.schemas.ts';
import {
  delivered,
  deliveriesQuerySchema,
  delivery,
  NEXT_START_AFTER,
  ONE_BODY,
  received,
  redriveSchema,
  seekResult,
} from './claim.schemas.ts';
import {
  countFields,
  groupIdValue,
  groupMember,
  groupSettingsSchema,
  leftBehindField,
  progressFields,
} from './group.schemas.ts';
import { topKeysField } from './top-keys.ts';

function partitionFields() {
  return {
    partition: partitionNumber(),
    stream: z.string().describe('The partition’s stream name.'),
  };
}

function entryFields() {
  return {
    name: z.string(),
    super_stream: z.string(),
    created_at: timeValue('Creation time'),
    settings: groupSettingsSchema(),
  };
}

export const superGroupEntry = lazy(() =>
  z
    .object(entryFields())
    .extend({
      warnings: warningList(),
      dead_left_behind: leftBehindField(),
      clamped: z
        .literal(true)
        .optional()
        .describe('`start` was past the end, so the new group starts at the end.'),
    })
    .meta({ id: 'SuperGroupEntry', description: 'A super stream group and its settings.' }),
);

export const superGroupList = lazy(() => listOf(superGroupEntry()));

const superGroupMember = lazy(() =>
  groupMember()
    .extend({
      partitions: z
        .array(partitionNumber())
        .optional()
        .describe('The assigned partitions. Omitted in `shared` mode.'),
    })
    .meta({ id: 'SuperGroupMember' }),
);

export const superMemberList = lazy(() =>
  z.object({
    items: z.array(superGroupMember()).describe('In join order.'),
    has_more: z.literal(false),
  }),
);

export const superGroupDescription = lazy(() =>
  z
    .object({
      ...entryFields(),
      ...countFields(),
      kept: keptField(),
      top_keys: topKeysField(),
      ...pushField(),
      warnings: warningList(),
      members: z.array(superGroupMember()).describe('Current members.'),
      partitions: z.array(
        z.object({ ...partitionFields(), group_id: groupIdValue(), ...progressFields() }),
      ),
    })
    .meta({
      id: 'SuperGroupDescription',
      description: 'A super stream group, with total and per-partition progress.',
    }),
);

export const superReceived = lazy(() => {
  const { partition, stream } = partitionFields();
  return received()
    .extend({
      partition: partition.nullable().describe('The partition of the claim or gap.'),
      stream: stream.nullable(),
      messages: z.array(
        delivered()
          .extend({ partition: partitionNumber() })
          .meta({ id: 'DeliveredPartitionMessage', ...ONE_BODY }),
      ),
      committed: offsetValue('The group’s committed offset in this partition.').nullable(),
    })
    .meta({
      id: 'SuperReceived',
      description: 'A batch from one partition, leased to one member.',
    });
});

export const superSeekResult = lazy(() =>
  z.object({
    warnings: warningList(),
    partitions: z.array(seekResult().extend(partitionFields())),
  }),
);

export const superRedriveSchema = lazy(() => redriveSchema().omit({ offsets: true }));

export const superDeliveriesQuerySchema = lazy(() =>
  deliveriesQuerySchema().extend({
    start_after: z
      .string()
      .regex(/^(?:0|[1-9][0-9]{0,2})-[0-9]{1,15}$/)
      .optional()
      .describe('Returns only deliveries after `<partition>-<offset>`.'),
  }),
);

export const superDeliveryList = lazy(() =>
  z.object({
    items: z
      .array(delivery().extend({ partition: partitionNumber() }).meta({ id: 'PartitionDelivery' }))
      .describe('Sorted by partition, then offset.'),
    has_more: z
      .boolean()
      .describe(
        'If true, pass the last `<partition>-<offset>` as `start_after` for the next page.',
      ),
    next_start_after: z.string().optional().describe(NEXT_START_AFTER),
  }),
);
