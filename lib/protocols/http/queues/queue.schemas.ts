/** Queue schemas and their serializers. Settings come from the field table in core. */

import * as z from 'zod';
import { countOf, unionOf } from '../../../core/groups/offset-runs.ts';
import { shareOf } from '../../../core/mqtt/shared-subscription.ts';
import { settingSource } from '../../../core/policies/applied-policy.ts';
import { CURSOR_PATTERN, formatCursor, SKIP_REASONS } from '../../../core/queues/plan-redrive.ts';
import {
  effectiveQueueSettings,
  FIXED_FLAGS,
  QUEUE_FIELDS,
  QUEUE_INPUT,
} from '../../../core/queues/queue-settings.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import { formatValue, mapFields } from '../../../core/values/field-table.ts';
import type { Warning } from '../../../core/warnings/warning.ts';
import type { RedriveResult } from '../../../services/dead-letters/redrive-queue.ts';
import type { QueueDescription } from '../../../services/queues/manage-queue.ts';
import type { QueueEntry } from '../../../services/queues/queue-catalog.ts';
import { delivered, ONE_BODY, received, redriveSchema } from '../groups/claim.schemas.ts';
import {
  cursorField,
  cursorPattern,
  type RunFields,
  serializeCursor,
} from '../groups/run-cursor.ts';
import { beforeField, groupField, keyField, nextCursorField } from '../groups/selection.schemas.ts';
import { keysFullField, topKeysField } from '../groups/top-keys.ts';
import { pushField, serializePush } from '../push/push.schemas.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { sourceIdValue, streamIdValue, timeValue } from '../schemas/log-values.ts';
import { requestFields, responseFields, responseSchema } from '../schemas/settings.ts';
import { neverNull } from '../shared/query.ts';
import { warningList } from '../shared/warnings.ts';
import { earlyEvictionField, effective, serializeEviction } from '../streams/stream.schemas.ts';
import { failingHead } from './failing-head.ts';
import { keptField } from './kept.ts';

export const queueSettings = lazy(() => {
  const flags = Object.entries(FIXED_FLAGS).map(([name, [value]]) => [
    name,
    z.literal(value).nullish().describe('Accepted for compatibility with AMQP declarations.'),
  ]);
  return z.strictObject({ ...requestFields(QUEUE_INPUT), ...Object.fromEntries(flags) }).meta({
    id: 'QueueSettings',
    description: 'Queue settings. An omitted or null field takes its default.',
  });
});

function entryFields() {
  const values = responseFields(QUEUE_FIELDS);
  return {
    name: z.string(),
    queue_id: streamIdValue('Changes if the queue is recreated.'),
    created_at: timeValue('Creation time'),
    type: z.enum(['standard', 'priority', 'mqtt']),
    mqtt_subscription: z
      .string()
      .optional()
      .describe('The shared MQTT subscription that created the queue, and that it ends with.'),
    settings: z
      .object(mapFields(QUEUE_FIELDS, (field) => responseSchema(field).optional()))
      .describe('The declared settings.'),
    effective_settings: z
      .object(mapFields(QUEUE_FIELDS, (_, name) => effective(values[name])))
      .describe('The settings including defaults. Null means no limit.'),
  };
}

export const queueEntry = lazy(() =>
  z.object(entryFields()).meta({ id: 'QueueEntry', description: 'A queue and its settings.' }),
);

const count = (description: string) => z.int().min(0).describe(description);
const depth = () => count('Number of ready and unacknowledged messages.');

export const queueDescription = lazy(() =>
  z
    .object({
      ...entryFields(),
      published: count('Messages stored since the queue was created.'),
      depth: depth(),
      ready: count('Messages waiting for delivery.'),
      retrying: count('The ready messages that were returned with a backoff or delay.'),
      unacknowledged: count('Leased messages.'),
      dead_lettering: count('Dead messages that are kept until their target accepts them.'),
      dropped: count('Messages that died without a dead-letter copy, or that storage lost.'),
      failing_head: failingHead().optional(),
      early_eviction: earlyEvictionField(),
      members: count('Members that received within their lease.'),
      oldest: timeValue('The timestamp of the oldest waiting or leased message').nullable(),
      oldest_age_ms: count('The age of that message, or 0.'),
      retained_bytes: count(
        'Bytes of the segments from the oldest remaining message on. One unsettled message keeps all later ones in storage.',
      ),
      waiting_keys_full: keysFullField(),
      kept: keptField(),
      top_keys: topKeysField(),
      ...pushField(),
      warnings: warningList(),
    })
    .meta({ id: 'QueueDescription', description: 'A queue and its message counts.' }),
);

const queueMessage = lazy(() =>
  delivered()
    .extend({ redelivered: z.boolean().describe('Whether the message was delivered before.') })
    .meta({ id: 'QueueMessage', ...ONE_BODY }),
);

export const queueReceived = lazy(() =>
  received()
    .extend({ messages: z.array(queueMessage()) })
    .meta({ id: 'QueueReceived', description: 'A batch leased to one member, in delivery order.' }),
);

export const getRequest = lazy(() =>
  z.strictObject({
    max: z
      .int()
      .min(1)
      .max(1_000)
      .optional()
      .meta({ description: 'Maximum number of messages.', default: 1 }),
    mode: z.enum(['peek', 'remove']).optional().meta({
      description:
        '`remove` deletes the messages before responding, so a lost response loses them.',
      default: 'peek',
    }),
    from_offset: count(
      'Returns messages in offset order from this one on, including those that await a retry. For the next page, add 1 to the last offset.',
    ).optional(),
    key: keyField(
      'Returns only the messages with exactly this key, in offset order, including those that await a retry. A response can have fewer than `max`, or none, and a `cursor`.',
    ),
    group: groupField(),
    cursor: cursorField([CURSOR_PATTERN]),
  }),
);

export const getResult = lazy(() =>
  z.object({
    messages: z.array(queueMessage()),
    source_id: sourceIdValue(),
    cursor: nextCursorField(),
    depth: depth(),
  }),
);

export const purgeResult = lazy(() =>
  z.object({ purged: count('Number of messages discarded.'), warnings: warningList() }),
);

/** The selectors of a redrive and a discard that look at the first `x-death` entry. */
function deathFields() {
  return {
    error_type: redriveSchema().shape.error_type,
    reason: neverNull(
      z
        .string()
        .optional()
        .describe('Selects the messages whose last `x-death` entry has this `reason` or `error`.'),
    ),
    dead_letters: neverNull(
      z
        .literal(true)
        .optional()
        .describe('Selects only the messages that have an `x-death` entry.'),
    ),
    group: groupField(),
    original_offsets: neverNull(
      z
        .array(z.int().min(0))
        .min(1)
        .max(1_000)
        .optional()
        .describe(
          'Selects the dead letters of groups whose originals have these offsets in their stream.',
        ),
    ),
  };
}

export const discardRequest = lazy(() =>
  z
    .strictObject({
      offsets: z
        .array(z.int().min(0))
        .min(1)
        .max(1_000)
        .optional()
        .describe('Selects these offsets.'),
      key: keyField(),
      ...deathFields(),
      before: beforeField('queue’s `published`'),
      dry_run: neverNull(z.boolean().optional().describe('If true, only counts the messages.')),
      cursor: cursorField([CURSOR_PATTERN]),
    })
    .meta({
      anyOf: [
        ...['offsets', 'key', ...Object.keys(deathFields())].map((name) => ({ required: [name] })),
        { required: ['dry_run'], properties: { dry_run: { const: true } } },
      ],
      not: { required: ['offsets', 'reason'] },
    }),
);

export const discardResult = lazy(() =>
  z.object({
    discarded: count('Number of messages that this request discarded, or would have.'),
    cursor: z
      .string()
      .optional()
      .describe('With `dry_run` or any selector but `offsets`, present until the run is complete.'),
  }),
);

const cursor = () =>
  z.string().regex(cursorPattern(CURSOR_PATTERN), 'must be the cursor of an earlier redrive');

export const redriveRequest = lazy(() =>
  z
    .strictObject({
      offsets: redriveSchema().shape.offsets,
      key: keyField(),
      ...deathFields(),
      before: beforeField('queue’s `published`'),
      to: z
        .string()
        .optional()
        .describe(
          'The destination queue. By default, each message returns to the queue it died in.',
        ),
      groups: z
        .boolean()
        .optional()
        .describe(
          'Returns each dead letter of a group to that group alone, which needs `configure` on its stream. Excludes `to`.',
        ),
      when_full: z
        .enum(['stop', 'skip'])
        .optional()
        .describe(
          'At a message whose destination is full, `stop` responds with a cursor at it, and `skip` goes on. Both leave it in the source.',
        ),
      cursor: cursor().optional().describe('Continues a redrive. Send the same selection with it.'),
    })
    .meta({ not: { required: ['offsets', 'reason'] } }),
);

export const redriveResult = lazy(() =>
  z.object({
    redriven: count('Number of messages that this request moved.'),
    destinations: z
      .array(
        z.object({
          queue: z.string().optional(),
          stream: z.string().optional().describe('With `group`, in place of `queue`.'),
          group: z.string().optional(),
          count: z.int().min(1),
        }),
      )
      .optional()
      .describe('Where they went. Present if any moved.'),
    warnings: warningList(),
    skipped: count('Selected messages that stay in the source.'),
    skips: z
      .array(
        z.object({
          reason: z.enum(Object.keys(SKIP_REASONS)),
          message: z.string(),
          count: z.int().min(1),
        }),
      )
      .optional()
      .describe('Why they stay. Present if any do.'),
    destination_full: z
      .boolean()
      .optional()
      .describe('True if the redrive cannot continue until a destination has room.'),
    cursor: cursor().optional().describe('Present until the redrive is complete.'),
  }),
);

export function serializeRedrive(
  { redriven, copies, skipped, isFull, cursor: next }: RedriveResult,
  run: RunFields,
): Json<typeof redriveResult> {
  const skips = Array.from(
    Map.groupBy(skipped, (reason) => reason),
    ([reason, { length }]) => ({ reason, message: SKIP_REASONS[reason], count: length }),
  );
  const destinations = Array.from(Map.groupBy(copies, ({ id }) => id).values(), (same) => ({
    ...(same[0]?.group ? { stream: same[0].name, group: same[0].group } : { queue: same[0]?.name }),
    count: countOf(unionOf(...same.map(({ runs }) => runs))),
  }));
  return {
    redriven,
    ...(destinations.length > 0 && { destinations }),
    skipped: skipped.length,
    ...(skips.length > 0 && { skips }),
    ...(isFull && { destination_full: true }),
    ...serializeCursor(run, next, formatCursor),
  };
}

export function serializeDeclared(declared: Fields): Json<typeof queueEntry>['settings'] {
  return mapFields(QUEUE_FIELDS, (field, key) => formatValue(field, declared[key]) ?? undefined);
}

export function serializeQueueEntry({
  name,
  streamId,
  createdMs,
  definition,
}: QueueEntry): Json<typeof queueEntry> {
  const { declared } = definition;
  const values = effectiveQueueSettings(definition);
  const share = shareOf(definition);
  return {
    name,
    queue_id: streamId,
    created_at: createdMs,
    type: values.type,
    ...(share && { mqtt_subscription: share.subscription }),
    settings: serializeDeclared(declared),
    effective_settings: mapFields(QUEUE_FIELDS, (field, key) => ({
      value: formatValue(field, values[key]),
      source: settingSource(key, declared[key], definition.policy),
    })),
  };
}

export function serializeQueue(queue: QueueDescription): Json<typeof queueDescription> {
  const { ready, unacknowledged, dropped, members } = queue;
  return {
    ...serializeQueueEntry(queue),
    depth: queue.depth,
    ready,
    retrying: queue.retrying,
    unacknowledged,
    dead_lettering: queue.deadLettering,
    dropped,
    ...serializeEviction(queue.earlyEviction),
    members,
    oldest: queue.oldestMs,
    oldest_age_ms: queue.oldestAgeMs,
    published: queue.published,
    retained_bytes: queue.retainedBytes,
    ...(queue.isAtKeyLimit && { waiting_keys_full: true }),
    ...serializePush(queue),
    ...(queue.damage && { warnings: [damageWarning(queue.damage)] }),
  };
}

function damageWarning(damage: string): Warning {
  const message = `limits and expiry are not being applied, because of damaged data: ${damage}`;
  return { code: 'corrupt_data', field: 'queue', message };
}
