/** Stream schemas. Settings come from the field table in core. */

import * as z from 'zod';
import type { EarlyEviction } from '../../../core/log/cache-turnover.ts';
import { EXPIRY_OBSTACLES } from '../../../core/log/expiry.ts';
import { STREAM_FIELDS } from '../../../core/log/settings.ts';
import { mapFields } from '../../../core/values/field-table.ts';
import { GROUPS_SHOWN_MAX } from '../../../services/streams/describe-stream.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, streamIdValue, timeValue } from '../schemas/log-values.ts';
import { requestFields, responseFields, responseSchema } from '../schemas/settings.ts';
import { holder, retention } from '../segments/segment.schemas.ts';
import { warningList } from '../shared/warnings.ts';

export const streamSettings = lazy(() =>
  z.strictObject(requestFields(STREAM_FIELDS)).meta({
    id: 'StreamSettings',
    description: 'Stream settings. An omitted or null field takes its default.',
  }),
);

export function effective<Value extends z.ZodType>(value: Value) {
  return z.object({
    value,
    source: z.string().describe('`argument`, `default`, `policy:<name>` or `operator:<name>`.'),
  });
}

export function settingsFields(): Record<'settings' | 'effective_settings', z.ZodType<object>> {
  // The default segment age depends on max_age, and is never null.
  const values = responseFields(STREAM_FIELDS, { segment_max_age: z.string() });
  return {
    settings: z
      .object(mapFields(STREAM_FIELDS, (field) => responseSchema(field).optional()))
      .describe('The declared settings.'),
    effective_settings: z
      .object(mapFields(STREAM_FIELDS, (_, name) => effective(values[name])))
      .describe('The settings including defaults. Null means no limit.'),
  };
}

export function earlyEvictionField() {
  return z
    .object({
      at: timeValue('The time of the latest measurement'),
      lasted_ms: z.int().min(0).describe('How long a value stayed cached.'),
      cache_size: z.int().min(1),
    })
    .optional()
    .describe(
      'Present if, in the last 24 hours, newer values evicted a `deduplication` value before its `cache_ttl`, or within a minute if that is unset. An `idempotency_key` has no such limit.',
    );
}

export function serializeEviction(eviction: EarlyEviction | undefined) {
  if (eviction === undefined) return undefined;
  const { atMs, lastedMs, cacheSize } = eviction;
  return { early_eviction: { at: atMs, lasted_ms: lastedMs, cache_size: cacheSize } };
}

function entryFields() {
  return {
    name: z.string(),
    stream_id: streamIdValue('Changes if the stream is recreated.'),
    created_at: timeValue('Creation time'),
    ...settingsFields(),
  };
}

export const streamEntry = lazy(() =>
  z.object(entryFields()).meta({ id: 'StreamEntry', description: 'A stream and its settings.' }),
);

export const streamDescription = lazy(() =>
  z
    .object({
      ...entryFields(),
      first: offsetValue('The first retained offset.'),
      next: offsetValue('The offset of the next message to be published.'),
      messages: z.int().min(0).describe('Number of retained messages.'),
      bytes: z.int().min(0).describe('Size of the segments that hold retained messages.'),
      segments: z.int().min(0),
      oldest: timeValue('The timestamp of the first retained message').nullable(),
      held_by: z.array(holder()).describe('Groups that block retention.'),
      retention: retention(),
      deletion: z
        .object({
          waits_for: z
            .enum(['time', ...EXPIRY_OBSTACLES])
            .describe('`time` until the stream is due, and then what the last check found.'),
          at: timeValue('The earliest deletion, while it waits for `time`').nullable(),
          why: z.string(),
        })
        .optional()
        .describe('Present if `delete_after` applies.'),
      groups: z.array(z.string()).describe(`The names of the first ${GROUPS_SHOWN_MAX} groups.`),
      early_eviction: earlyEvictionField(),
      restores: z
        .array(
          z.object({
            at: timeValue('The time of the restore'),
            next: offsetValue('The offsets from here on were assigned again.'),
          }),
        )
        .optional()
        .describe('Present if the stream was restored from a backup. Oldest first.'),
      warnings: warningList(),
    })
    .meta({ id: 'StreamDescription', description: 'A stream and its retained range.' }),
);
