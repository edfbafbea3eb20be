/** Schemas and serializers for segments and retention status (SPEC T1-T8). */

import * as z from 'zod';
import type { SegmentEntry } from '../../ports/log-store.ts';
import type { RetentionExplanation } from '../../services/segments/explain-retention.ts';
import { lazy } from '../schemas/lazy.ts';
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

export const retention = lazy(() =>
  z
    .object({
      oldest: segment().nullable().describe('The next segment to be dropped.'),
      kept: z
        .enum(['empty', 'active', 'no-limit', 'within-limits', 'held', 'unknown', 'due'])
        .describe('Why the segment is retained. `due` means that the next retention run drops it.'),
      why: z.string().describe('A human-readable explanation.'),
      expires_at: timeValue('Time the segment reaches `max_age`').optional(),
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

export function serializeRetention({ oldest, kept, why, expiresMs }: RetentionExplanation) {
  return {
    oldest: oldest && serializeSegment(oldest),
    kept,
    why,
    ...(expiresMs !== undefined && { expires_at: expiresMs }),
  };
}

export function serializeHolders({ heldBy }: RetentionExplanation) {
  return heldBy.map(({ group, committed, refusedBy }) => ({
    group,
    committed,
    ...(refusedBy && { refused_by: [...refusedBy] }),
  }));
}
