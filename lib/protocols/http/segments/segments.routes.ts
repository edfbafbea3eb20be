/** Routes that inspect and shrink the retained range of a stream. */

import * as z from 'zod';
import { LIST_LIMIT_DEFAULT } from '../../../core/log/limits.ts';
import { lookAtDelayed } from '../../../services/delayed/select-delayed.ts';
import { mayHaveKeys } from '../../../services/publish/check-idempotency.ts';
import { describeRetention } from '../../../services/segments/describe-retention.ts';
import { listSegments } from '../../../services/segments/list-segments.ts';
import { purgeStream, trimStream } from '../../../services/segments/trim-stream.ts';
import { beforeField } from '../groups/selection.schemas.ts';
import { STREAM_ERRORS } from '../openapi/operation.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, streamIdValue } from '../schemas/log-values.ts';
import { EMPTY_BODY, jsonBody } from '../shared/control-body.ts';
import { limitField } from '../shared/lists.ts';
import type { Route } from '../shared/route.ts';
import { defineRoute, json } from '../shared/route.ts';
import { warningList } from '../shared/warnings.ts';
import {
  retentionState,
  segment,
  serializeRetentionState,
  serializeSegment,
} from './segment.schemas.ts';

const PATH = '/v1/streams/:stream';

const segmentPage = lazy(() =>
  z
    .object({
      segments: z.array(segment()).describe('Sorted by offset.'),
      next: offsetValue('Pass this as `from` for the next page.').nullable(),
      stream_id: streamIdValue('Changes if the stream is recreated.'),
    })
    .meta({ id: 'SegmentPage', description: 'Segments that hold a retained message.' }),
);

export const retentionRoutes: readonly Route[] = [
  defineRoute({
    id: 'listSegments',
    method: 'GET',
    path: `${PATH}/segments`,
    permission: 'read',
    tag: 'Retention',
    summary: 'List segments',
    description:
      'Segments are the unit of retention. They are listed oldest first, and only the last is active. A packed segment lists its objects.',
    query: () =>
      z.strictObject({
        from: offsetValue(
          'Returns only segments with a message at or after this offset.',
        ).optional(),
        limit: limitField(),
      }),
    response: json('A page of segments.', segmentPage),
    errors: [...STREAM_ERRORS, 'invalid_offset'],
    example: { query: 'limit=10' },
    async handle({ components, params, query: { from = 0, limit = LIST_LIMIT_DEFAULT } }) {
      const page = await listSegments(components, params.stream, { from, limit });
      return {
        segments: page.segments.map(serializeSegment),
        next: page.next ?? null,
        stream_id: page.streamId,
      };
    },
  }),
  defineRoute({
    id: 'getStreamRetention',
    method: 'GET',
    path: `${PATH}/retention`,
    permission: 'read',
    tag: 'Retention',
    summary: 'Check what keeps a stream’s storage',
    description:
      'Names the first unfinished message of the groups that are furthest behind, even if no limit is reached.',
    response: json('Those messages, if there are any.', retentionState),
    errors: STREAM_ERRORS,
    async handle({ components, params }) {
      return serializeRetentionState(await describeRetention(components, params.stream));
    },
  }),
  defineRoute({
    id: 'trimStream',
    method: 'POST',
    path: `${PATH}/trim`,
    permission: 'configure',
    tag: 'Retention',
    summary: 'Trim a stream',
    description:
      'Immediately drops all messages below `before`; storage is reclaimed later. An offset at or below the first retained one changes nothing. An offset past the tail gets 400.',
    body: jsonBody(() => z.strictObject({ before: offsetValue('The first offset to keep.') }), {
      example: { before: 1 },
    }),
    response: json('The stream was trimmed.', () =>
      z.object({ first: offsetValue('The first retained offset.') }),
    ),
    errors: STREAM_ERRORS,
    example: { body: '{"before":1}' },
    handle: ({ components, params, body }) => trimStream(components, params.stream, body.before),
  }),
  defineRoute({
    id: 'purgeStream',
    method: 'POST',
    path: `${PATH}/purge`,
    permission: 'configure',
    tag: 'Retention',
    summary: 'Purge a stream',
    description:
      'Drops all messages. Offsets are not reset, and delayed messages and idempotency keys stay. Takes no body.',
    query: () => z.strictObject({ before: beforeField('stream’s `next`') }),
    body: EMPTY_BODY,
    response: json('The stream is empty.', () =>
      z.object({
        purged: z.int().min(0).describe('Number of messages dropped.'),
        warnings: warningList(),
      }),
    ),
    errors: STREAM_ERRORS,
    async handle({ components, params, query, request }) {
      if (await mayHaveKeys(components, params.stream)) request.warnings.addRemainingKeys();
      const result = await purgeStream(components, params.stream, query.before);
      const delayed = await lookAtDelayed(components, params.stream);
      request.warnings.checkRemainingDelayed('stream', params.stream, delayed);
      return result;
    },
  }),
];
