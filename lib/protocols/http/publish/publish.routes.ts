/** Routes that publish to a stream and inspect its named publishers (SPEC D8). */

import * as z from 'zod';
import { permits } from '../../../core/access/permission.ts';
import type { PublisherEntry } from '../../../ports/log-store.ts';
import { authorizeCreate } from '../../../services/access/authorize.ts';
import { checkDeduplication } from '../../../services/publish/check-deduplication.ts';
import { isFirstPublish, publishMessages } from '../../../services/publish/publish-messages.ts';
import { listPublishers, showPublisher } from '../../../services/publish/show-publishers.ts';
import { refuse } from '../../../services/shared/log-error.ts';
import { checkPublishedStream } from '../../../services/streams/check-settings.ts';
import { COPY_OPTIONS } from '../body/copied-publish.ts';
import { parsePublish } from '../body/parse-publish.ts';
import { isVerbatim, unusedDelay } from '../body/publish-builder.ts';
import { mergeOptions, publishQuerySchema, publishRequest } from '../body/publish-options.ts';
import { readBody } from '../body/read-body.ts';
import { keySources, requestIdempotency } from '../body/request-idempotency.ts';
import { STREAM_ERRORS } from '../openapi/operation.ts';
import type { Json } from '../schemas/lazy.ts';
import { lazy } from '../schemas/lazy.ts';
import { listOf, listOptions, listQuery, serializePage } from '../shared/lists.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, json } from '../shared/route.ts';
import { reportMissingFields } from './missing-fields.ts';
import {
  PUBLISH_BODY,
  PUBLISH_HEADERS,
  publishResult,
  serializePublish,
  warnOfDeduplication,
  warnSkipped,
} from './publish.schemas.ts';
export const publishRoute = defineRoute({
  id: 'publishMessages',
  method: 'POST',
  path: '/v1/streams/:stream/messages',
  permission: 'write',
  tag: 'Publish',
  summary: 'Publish messages',
  description:
    'Appends all messages atomically at consecutive offsets, and responds once they are durable. Messages with `delay_ms` or `deliver_at` are appended exactly once when due, never earlier.\n\nA message with an `idempotency_key`, or a request with `Varve-Idempotency-Key`, is safe to retry within the `idempotency_window`: messages already stored are counted in `duplicates`. The same key with another body, `key` or `routing_key` gets 409 `idempotency_key_reused`. A retry is also safe with `publisher` and `publishing_id`. Each publisher must have only one request in flight: a message that arrives after a higher id is skipped, with the warning `publishing_id_out_of_order`.',
  query: () => publishQuerySchema.extend(COPY_OPTIONS),
  headers: PUBLISH_HEADERS,
  body: PUBLISH_BODY,
  response: json('The messages were stored or recognized as duplicates.', publishResult),
  errors: [
    ...STREAM_ERRORS,

    'setting_not_supported',
    'name_taken',
    'publisher_fenced',
    'idempotency_key_reused',
    'offset_mismatch',
    'fenced',
    'message_too_large',
    'too_many_messages',
  ],
  example: {
    contentType: 'application/json',
    body: '{"messages":[{"json":{"magnitude":5.1},"key":"ak"}]}',
  },
  // Inspects the raw URL, because the query may be the invalid part.
  mayBeMissing: ({ raw }) => /[?&]create(?!=false(?:&|$))(?:[=&]|$)/i.test(raw.url),
  async handle({ principal, request, params: { stream }, query }) {
    const create =
      query.create === true && (await authorizeCreate(request.components, principal, stream));
    const { headers } = request.raw;
    const body = await readBody(request);
    try {
      const { built, options: given } = parsePublish(body.bytes, {
        headers,
        warnings: request.warnings,
        query,
      });
      const options = mergeOptions(query, given);
      const idempotency = requestIdempotency(built, keySources(headers, query, options));
      const publish = publishRequest({ stream, create, idempotency }, built, options);
      if (built.delayed.length === 0) refuse(unusedDelay({ headers, query }));
      if (!isVerbatim(query))
        await checkDeduplication(request.components, { name: stream, create }, built.sentHeaders);
      const result = await publishMessages(request.components, publish);
      if (create && isFirstPublish(result))
        request.warnings.addAll(await checkPublishedStream(request.components, stream));
      const outcomes = [{ published: result }];
      warnSkipped(request.warnings, outcomes);
      warnOfDeduplication(request.warnings, built, { outcomes });
      return { ...serializePublish(result), ...reportMissingFields(request, query, built) };
    } finally {
      body.release();
    }
  },
});

const publisherSchema = lazy(() =>
  z
    .object({
      name: z.string(),
      publisher: z.string().describe('The same as `name`.'),
      publishing_id: z.int().min(0).describe('The highest stored publishing id.'),
      epoch: z.int().min(0).optional().describe('The highest epoch used.'),
    })
    .meta({ id: 'Publisher', description: 'The stored state of a named publisher.' }),
);

export const publisherRoutes: readonly Route[] = [
  defineRoute({
    id: 'listPublishers',
    method: 'GET',
    path: '/v1/streams/:stream/publishers',
    permission: 'read',
    tag: 'Publishers',
    summary: 'List publishers',
    description: 'A stream tracks its 255 most recent publishers.',
    query: listQuery,
    response: cacheableJson('A page of publishers.', () => listOf(publisherSchema())),
    errors: STREAM_ERRORS,
    handle: async ({ components, params, query }) =>
      serializePage(
        await listPublishers(components, params.stream, listOptions(query)),
        serializePublisher,
      ),
  }),
  defineRoute({
    id: 'getPublisher',
    method: 'GET',
    path: '/v1/streams/:stream/publishers/:publisher',
    permission: 'read',
    alsoAdmits: (principal, stream) => permits(principal, 'write', stream),
    tag: 'Publishers',
    summary: 'Get a publisher',
    description:
      'Returns the highest stored publishing id, after which a restarted publisher resumes. An unknown publisher gets 404. `write` also allows this request.',
    response: cacheableJson('The publisher.', publisherSchema),
    errors: [...STREAM_ERRORS, 'publisher_not_found'],
    handle: async ({ components, params }) =>
      serializePublisher(await showPublisher(components, params.stream, params.publisher)),
  }),
];

function serializePublisher({ name, record }: PublisherEntry): Json<typeof publisherSchema> {
  return {
    name,
    publisher: name,
    publishing_id: record.highestId,
    ...(record.epoch !== undefined && { epoch: record.epoch }),
  };
}
