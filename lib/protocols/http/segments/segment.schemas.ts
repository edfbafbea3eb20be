/** Schemas and serializers for segments and retention status (SPEC T1-T8). */

import * as z from 'zod';
import type { Excess } from '../../../core/log/retention.ts';
import { QUEUE_GROUP } from '../../../core/queues/queue.ts';
import type { SegmentEntry } from '../../../ports/log-store.ts';
import type { RetentionDescription } from '../../../services/segments/describe-retention.ts';
import { type HoldingMessage, WAITS, waitText } from '../../../services/segments/explain-holds.ts';
import type { RetentionExplanation } from '../../../services/segments/explain-retention.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { offsetValue, timeValue } from '../schemas/log-values.ts';

const segmentObject = lazy(() =>
  z
    .object({
      name: z.string().describe('The object key, or the path within the data folder.'),
      start: offsetValue('The offset of the first message.'),
      end: offsetValue('The offset after the last message.'),
      bytes: z.int().min(1).describe('The stored size.'),
    })
    .meta({ id: 'SegmentObject', description: 'A piece of a packed segment.' }),
);

export const segment = lazy(() =>
  z
    .object({
      first: offsetValue('The offset of the first message, which may have been trimmed.'),
      end: offsetValue('The offset after the last message.'),
      state: z.enum(['active', 'sealed', 'packed']).describe('Only the active segment grows.'),
      messages: z.int().min(1).describe('Number of messages, including trimmed ones.'),
      bytes: z.int().min(0).nullable().describe('The logical size, or null if unknown.'),
      last_timestamp: timeValue('Timestamp of the last message (null if unknown)').nullable(),
      objects: z.array(segmentObject()).describe('The objects of a packed segment.'),
    })
    .meta({ id: 'Segment', description: 'The unit of retention.' }),
);

export const holder = lazy(() =>
  z
    .object({
      group: z.string(),
      committed: offsetValue('The group’s first unfinished offset.'),
      refused_by: z
        .array(z.string())
        .optional()
        .describe('The destinations that refuse the group’s dead letters.'),
    })
    .meta({ id: 'RetentionHolder', description: 'A group that blocks retention.' }),
);

const holdingMessage = lazy(() =>
  z
    .object({
      group: z.string().optional().describe('Absent for a queue.'),
      offset: offsetValue('The first unfinished message.'),
      waits_for: z.enum(WAITS).describe('`repair` means that the record of the group is damaged.'),
      until: timeValue(
        'The end of the lease, the time of the retry, or the end of the key’s pause',
      ).optional(),
      why: z.string().describe('What the message waits for, in words.'),
      refused_by: z
        .array(z.string())
        .optional()
        .describe('The destinations that refuse the dead letters.'),
    })
    .meta({ id: 'UnfinishedMessage', description: 'A message that keeps storage.' }),
);

const retentionExcess = lazy(() =>
  z
    .object({
      setting: z
        .enum(['max_age', 'max_length', 'max_length_bytes'])
        .describe('The limit that is exceeded furthest.'),
      limit: z.int().min(0).describe('Its value, in milliseconds, messages or bytes.'),
      actual: z.int().min(0).describe('What is kept, in the same unit.'),
      age_ms: z.int().min(0).describe('The age of the last message of the oldest held segment.'),
      messages: z
        .array(holdingMessage())
        .describe(
          'The messages that hold the storage, for up to five groups, lowest offset first.',
        ),
    })
    .meta({
      id: 'RetentionExcess',
      description: 'Present while unfinished messages keep over twice what a limit allows.',
    }),
);

export const retentionState = lazy(() =>
  z
    .object({
      unfinished: z
        .array(holdingMessage())
        .describe(
          'The first unfinished message of a queue, or of up to five groups, lowest offset first.',
        ),
      excess: retentionExcess().optional(),
    })
    .meta({ id: 'RetentionState', description: 'What keeps the storage of a stream or queue.' }),
);

export const retention = lazy(() =>
  z
    .object({
      oldest: segment().nullable().describe('The next segment to be dropped.'),
      kept: z
        .enum(['empty', 'active', 'no-limit', 'within-limits', 'held', 'unknown', 'due'])
        .describe('Why the segment is retained. `due` means that the next retention run drops it.'),
      why: z.string().describe('A human-readable explanation.'),
      expires_at: timeValue('Time the segment reaches `max_age`').optional(),
      excess: retentionExcess().optional(),
    })
    .meta({ id: 'Retention', description: 'The retention status of a stream.' }),
);

export function serializeSegment({ first, end, state, bytes, lastTimeMs, objects }: SegmentEntry) {
  return {
    first,
    end,
    state,
    messages: end - first,
    bytes: bytes ?? null,
    last_timestamp: lastTimeMs ?? null,
    objects: objects.map(({ name, start, end: objectEnd, bytes: stored }) => {
      return { name, start, end: objectEnd, bytes: stored };
    }),
  };
}

export function serializeRetention(
  { oldest, kept, why, expiresMs, excess }: RetentionExplanation,
  holds: readonly HoldingMessage[],
) {
  return {
    oldest: oldest && serializeSegment(oldest),
    kept,
    why,
    ...(expiresMs !== undefined && { expires_at: expiresMs }),
    ...(excess && { excess: serializeExcess(excess, holds) }),
  };
}

function serializeExcess(
  { ageMs, ...measure }: Excess,
  holds: readonly HoldingMessage[],
): Json<typeof retentionExcess> {
  return { ...measure, age_ms: ageMs, messages: holds.map(serializeHoldingMessage) };
}

function serializeHoldingMessage(hold: HoldingMessage): Json<typeof holdingMessage> {
  return {
    ...(hold.group !== QUEUE_GROUP && { group: hold.group }),
    offset: hold.committed,
    waits_for: hold.waitsFor,
    ...(hold.untilMs !== undefined && { until: hold.untilMs }),
    why: waitText(hold),
    ...(hold.refusedBy && { refused_by: [...hold.refusedBy] }),
  };
}

export function serializeRetentionState({
  excess,
  unfinished,
}: RetentionDescription): Json<typeof retentionState> {
  return {
    unfinished: unfinished.map(serializeHoldingMessage),
    ...(excess && { excess: serializeExcess(excess, unfinished) }),
  };
}

export function serializeHolders({ heldBy }: RetentionExplanation) {
  return heldBy.map(({ group, committed, refusedBy }) => ({
    group,
    committed,
    ...(refusedBy && { refused_by: [...refusedBy] }),
  }));
}
