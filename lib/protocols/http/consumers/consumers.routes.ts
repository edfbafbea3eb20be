/** Routes for stored consumer offsets (SPEC C1-C8). */

import * as z from 'zod';
import type { ConsumerName } from '../../../core/log/ids.ts';
import { acknowledge } from '../../../services/consumers/commit-offset.ts';
import type { ConsumerDescription } from '../../../services/consumers/stored-offsets.ts';
import {
  listConsumers,
  removeConsumer,
  setOffset,
  showConsumer,
} from '../../../services/consumers/stored-offsets.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { rollbackWarning } from '../../../services/streams/missed-restore.ts';
import { STREAM_ERRORS } from '../openapi/operation.ts';
import { requestSource, SOURCE_HEADER } from '../read/source-header.ts';
import type { Json } from '../schemas/lazy.ts';
import { lazy } from '../schemas/lazy.ts';
import { offsetValue, timeValue } from '../schemas/log-values.ts';
import { COMMIT_FORMS } from '../schemas/position-forms.ts';
import { jsonBody } from '../shared/control-body.ts';
import { deleteQuery, listOf, listOptions, listQuery, serializePage } from '../shared/lists.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, json, noContent } from '../shared/route.ts';
import { warningList } from '../shared/warnings.ts';
import { parseCommit } from './reading-consumer.schemas.ts';

const LIST = '/v1/streams/:stream/consumers';

const PATH = `${LIST}/:consumer`;

const lag = lazy(() =>
  z
    .object({
      messages: z.int().min(0).describe('Number of retained, unread messages.'),
      ms: z
        .int()
        .min(0)
        .optional()
        .describe(
          'Age of the oldest unread message in ms. Lists include it only when there is no lag.',
        ),
    })
    .meta({ id: 'ConsumerLag', description: 'Consumer lag.' }),
);

export const consumer = lazy(() =>
  z
    .object({
      name: z.string(),
      consumer: z.string().describe('The same as `name`.'),
      next: offsetValue('The first unread offset.'),
      processed: offsetValue('`next` minus 1, or null if `next` is 0.').nullable(),
      updated_at: timeValue('Last update'),
      lag: lag(),
      generation: z
        .int()
        .describe('An opaque value to send with the next commit, which then cannot undo a rewind.'),
      warnings: warningList(),
    })
    .meta({ id: 'Consumer', description: 'A consumer’s stored offset.' }),
);

const consumerList = lazy(() => listOf(consumer()));
/** Bounded so that the following offset is still a safe integer. */
function messageValue(description: string) {
  return z
    .int()
    .min(0)
    .max(Number.MAX_SAFE_INTEGER - 1)
    .describe(description);
}

export const consumerRoutes: readonly Route[] = [
  defineRoute({
    id: 'listConsumers',
    method: 'GET',
    path: LIST,
    permission: 'read',
    tag: 'Consumers',
    summary: 'List consumers',
    description: 'Lists the consumers that have a stored offset.',
    query: listQuery,
    response: cacheableJson('A page of consumers.', consumerList),
    errors: STREAM_ERRORS,
    handle: async ({ components, params, query }) =>
      serializePage(
        await listConsumers(components, params.stream, listOptions(query)),
        serializeConsumer,
      ),
  }),
  defineRoute({
    id: 'getConsumer',
    method: 'GET',
    path: PATH,
    permission: 'read',
    tag: 'Consumers',
    summary: 'Get a consumer',
    description: 'Returns the stored offset and lag, or 404 if no offset is stored.',
    response: json('The consumer.', consumer),
    errors: [...STREAM_ERRORS, 'no_stored_offset'],
    handle: async ({ components, params }) =>
      serializeConsumer(await showConsumer(components, params.stream, params.consumer)),
  }),
  defineRoute({
    id: 'storeOffset',
    method: 'PUT',
    path: PATH,
    permission: 'read',
    tag: 'Consumers',
    summary: 'Store an offset',
    description:
      'Replaces the stored offset. A lower one is a rewind, which starts a new generation. The next reader may then use another `key` or filter. Send either `next` or `processed`. An offset past the tail gets 400.',
    body: jsonBody(
      () =>
        z.strictObject({
          next: z.int().min(0).optional().describe('The first unread offset.'),
          processed: messageValue('The last processed offset, equal to `next` minus 1.').optional(),
        }),
      { example: { next: 1 } },
    ),
    response: json('The updated consumer.', consumer),
    errors: STREAM_ERRORS,
    example: { body: '{"next":1}' },
    async handle({ components, params: { stream, consumer: name }, body, request }) {
      const change = { stream, name, ...wantedOffset(body) };
      const saved = await setOffset(components, change);
      if (saved.isUnprotectedRewind)
        request.warnings.add('rewind_unprotected', change.input.field, unprotectedRewind(saved));
      return serializeConsumer(saved);
    },
  }),
  defineRoute({
    id: 'acknowledge',
    method: 'POST',
    path: `${PATH}/ack`,
    permission: 'read',
    tag: 'Consumers',
    summary: 'Acknowledge an offset',
    description:
      'Stores the offset that follows `through`, unless a higher offset is stored, so acknowledgements can be retried or reordered. An offset past the tail gets 400.',
    headers: [SOURCE_HEADER],
    body: jsonBody(
      () =>
        z.strictObject({
          through: z.union([z.string(), z.int()]).meta({
            description:
              'The `cursor` of the last processed page, or the last processed offset. An offset needs `generation` once the consumer has been rewound, and `Varve-Source-Id` once the stream has been restored.',
            ...COMMIT_FORMS,
          }),
          generation: z
            .int()
            .optional()
            .describe(
              'The generation in which the message was read. If the consumer was rewound since, the ack gets 409 `consumer_rewound`.',
            ),
        }),
      {
        example: { through: 0 },
      },
    ),
    response: json('The updated consumer.', consumer),
    errors: [
      ...STREAM_ERRORS,
      'consumer_rewound',
      'cursor_required',
      'selection_mismatch',
      'stream_recreated',
    ],
    example: { body: '{"through":0}' },
    async handle({ components, params: { stream, consumer: name }, body, request }) {
      const stated = { generation: body.generation, source: requestSource(request) };
      const commit = parseCommit('through', body.through, stated);
      const saved = await acknowledge(components, { stream, name, commit });
      request.warnings.addAll([rollbackWarning(stream, 'through', saved.rollback)]);
      return serializeConsumer(saved);
    },
  }),
  defineRoute({
    id: 'removeConsumer',
    method: 'DELETE',
    path: PATH,
    permission: 'read',
    tag: 'Consumers',
    summary: 'Delete a consumer',
    description: 'Deletes the stored offset. The consumer’s next read starts at `from_default`.',
    query: deleteQuery,
    response: noContent('The consumer no longer exists.'),
    errors: [...STREAM_ERRORS, 'consumer_not_found'],
    example: { query: 'if_exists=true' },
    async handle({ components, params, query }) {
      const removed = await removeConsumer(components, params.stream, params.consumer);
      if (!removed && !query.if_exists) throw notFound(params.consumer);
    },
  }),
];

function wantedOffset({
  next,
  processed,
}: {
  next?: number | undefined;
  processed?: number | undefined;
}) {
  if (next !== undefined && processed !== undefined) {
    throw invalid('processed', 'processed and next are mutually exclusive');
  }
  if (processed !== undefined) {
    return { next: processed + 1, input: { field: 'processed', value: processed } };
  }
  if (next === undefined) {
    throw invalid('next', 'next is required; set it to the first unread offset');
  }
  return { next, input: { field: 'next', value: next } };
}

function unprotectedRewind({ name, stored }: ConsumerDescription): string {
  // The stream protocol has no value for offset 0, and Java's client also ignores its value for offset 1.
  const start =
    stored.next > 1
      ? ''
      : '. A RabbitMQ stream client may ignore an offset of 0 or 1 and start at its own configured position, so set that to first';
  return `a running reader of consumer ${JSON.stringify(name)} can overwrite this rewind because its last commit had no generation; if one is running, stop it and rewind again${start}`;
}

function serializeConsumer({
  name,
  stored,
  lag,
  generation,
}: ConsumerDescription): Json<typeof consumer> {
  return {
    name,
    consumer: name,
    next: stored.next,
    processed: stored.next === 0 ? null : stored.next - 1,
    updated_at: stored.writtenMs,
    lag,
    generation,
  };
}

function notFound(name: ConsumerName): LogError {
  return new LogError(`consumer ${JSON.stringify(name)} does not exist`, {
    code: 'consumer_not_found',
    details: { consumer: name },
  });
}
