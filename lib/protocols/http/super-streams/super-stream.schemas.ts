/** Super stream schemas (SPEC SS1-SS5, D8). */
import * as z from 'zod';
import { ROUTING_KEY_BYTES_MAX } from '../../../core/exchanges/binding.ts';
import { isRetentionSetting } from '../../../core/super-streams/retention-change.ts';
import { PARTITIONS_MAX } from '../../../core/super-streams/super-stream.ts';
import { alreadyHeldField, delayedReceipt } from '../delayed/delayed.schemas.ts';
import { outcomeFields } from '../exchanges/exchange.schemas.ts';
import { missingFieldCounts } from '../publish/missing-fields.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, streamIdValue, timeValue } from '../schemas/log-values.ts';
import { listOf } from '../shared/lists.ts';
import { warningList } from '../shared/warnings.ts';
import { settingsFields, streamSettings } from '../streams/stream.schemas.ts';

const bindingKey = () => z.string().max(ROUTING_KEY_BYTES_MAX);
export const partitionNumber = () =>
  z
    .int()
    .min(0)
    .max(PARTITIONS_MAX - 1);

export const superStreamDeclaration = lazy(() =>
  z
    .strictObject({
      partitions: z.int().min(1).max(PARTITIONS_MAX).nullable().optional().meta({
        description: 'The partition count, which cannot change. Messages are assigned by key hash.',
      }),
      binding_keys: z.array(bindingKey()).min(1).max(PARTITIONS_MAX).nullable().optional().meta({
        description:
          'Instead of `partitions`: unique routing keys, one per partition, in partition order.',
        uniqueItems: true,
      }),
      ...streamSettings().omit({ delete_after: true }).shape,
    })
    .meta({
      id: 'SuperStreamDeclaration',
      description: 'Either `partitions` or `binding_keys`, plus the settings for every partition.',
      oneOf: [
        { required: ['partitions'], properties: { partitions: { type: 'integer' } } },
        {
          required: ['binding_keys'],
          properties: { binding_keys: { type: 'array', items: { type: 'string' } } },
        },
      ],
    }),
);

export const superStreamChange = lazy(() =>
  z
    .strictObject(
      Object.fromEntries(
        Object.entries(streamSettings().shape).filter(([name]) => isRetentionSetting(name)),
      ),
    )
    .meta({ id: 'SuperStreamChange', description: 'The retention of every partition.' }),
);

function entryFields() {
  return {
    name: z.string(),
    super_stream_id: streamIdValue('Changes if the super stream is recreated.'),
    created_at: timeValue('Creation time'),
    partition_count: z.int().min(1).max(PARTITIONS_MAX),
    binding_keys: z.array(bindingKey()).nullable().describe('In partition order.'),
    ...settingsFields(),
  };
}

const superStreamEntry = lazy(() =>
  z
    .object(entryFields())
    .meta({ id: 'SuperStreamEntry', description: 'A super stream and its settings.' }),
);

export const superStreamList = lazy(() => listOf(superStreamEntry()));

export const superStreamDescription = lazy(() =>
  z
    .object({
      ...entryFields(),
      partitions: z.array(
        z.object({
          partition: partitionNumber(),
          stream: z.string().describe('The partition’s stream name.'),
          stream_id: streamIdValue('The partition’s stream id.'),
          key: bindingKey().optional().describe('The partition’s binding key.'),
          first: offsetValue('The first retained offset.'),
          next: offsetValue('The offset of the next message to be published.'),
        }),
      ),
      warnings: warningList(),
    })
    .meta({ id: 'SuperStream', description: 'A super stream and its partitions.' }),
);

export const partitionRoute = lazy(() =>
  z
    .object({
      partition: partitionNumber(),
      stream: z.string().describe('The partition’s stream name.'),
    })
    .meta({ id: 'PartitionRoute' }),
);

export const superStreamPublisher = lazy(() =>
  z
    .object({
      publisher: z.string(),
      partitions: z
        .array(z.int().min(0).nullable())
        .describe('The highest publishing id per partition, or null if there is none.'),
      max: z.int().min(0).describe('The highest id across all partitions.'),
    })
    .meta({ id: 'SuperStreamPublisher' }),
);

const partitionOutcome = lazy(() =>
  z
    .object({
      partition: partitionNumber(),
      stream: z.string(),
      stream_id: streamIdValue('The partition’s stream id.').optional(),
      indexes: z.array(z.int().min(0)).describe('The indexes of its messages in the request.'),
      outcome: z
        .enum(['stored', 'duplicate', 'held', 'rejected', 'failed'])
        .describe(
          '`duplicate`: all were stored earlier. `held`: delayed until due. `rejected`: a stream rule prevented the publish. `failed`: a storage error.',
        ),
      ...outcomeFields(),
    })
    .meta({ id: 'PartitionOutcome' }),
);

export const superStreamResult = lazy(() =>
  z
    .object({
      stored: z.int().min(0).describe('Number of messages stored.'),
      duplicates: z.int().min(0).describe('Number of messages skipped as duplicates.'),
      partitions: z.array(partitionOutcome()).describe('The addressed partitions, in order.'),
      ...missingFieldCounts(),
      held: z.array(delayedReceipt()).describe('The delayed messages.'),
      already_held: alreadyHeldField(),
      warnings: warningList(),
    })
    .meta({ id: 'SuperStreamAnswer' }),
);
