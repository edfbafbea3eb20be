/** Routes that manage super streams and publish to them (SPEC SS1-SS5, D8). */

import * as z from 'zod';
import { permits } from '../../../core/access/permission.ts';
import { DECLARATION_BODY_BYTES_MAX } from '../../../core/log/limits.ts';
import { parseSuperStream } from '../../../core/super-streams/parse-super-stream.ts';
import {
  parseRetentionChange,
  type RetentionChange,
} from '../../../core/super-streams/retention-change.ts';
import type { SuperStreamEntry } from '../../../ports/super-streams.ts';
import { listReadable } from '../../../services/access/readable-lists.ts';
import { showSuperStreamPublisher } from '../../../services/publish/show-publishers.ts';
import { loadPartitionEntries, planStreamChange } from '../../../services/removals/plan-changes.ts';
import { afterWrite, refuse, superStreamNotFound } from '../../../services/shared/log-error.ts';
import { checkSuperStreamSettings } from '../../../services/streams/check-settings.ts';
import { declaredSettings, describeSettings } from '../../../services/streams/describe-stream.ts';
import { changeSuperStream } from '../../../services/super-streams/change-super-stream.ts';
import type {
  PartitionOutcome,
  SuperStreamResult,
} from '../../../services/super-streams/publish-to-super-stream.ts';
import { publishToSuperStream } from '../../../services/super-streams/publish-to-super-stream.ts';
import { routeToPartition } from '../../../services/super-streams/route-to-partition.ts';
import { checkSuperStreamName } from '../../../services/super-streams/shared-name.ts';
import type { SuperStreamDescription } from '../../../services/super-streams/super-streams.ts';
import {
  declareSuperStream,
  deleteSuperStream,
  describeDeclared,
  describeSuperStream,
  listSuperStreams,
} from '../../../services/super-streams/super-streams.ts';
import { COPY_OPTIONS } from '../body/copied-publish.ts';
import { type PublishQuery, publishExchangeQuerySchema } from '../body/publish-options.ts';
import { takeRoutedPublish } from '../exchanges/exchange-publish.routes.ts';
import { SETTING_ERRORS, STORE_ERRORS, SUPER_STREAM_ERRORS } from '../openapi/operation.ts';
import { requireAllTaken, serializeFailure } from '../publish/partial-failure.ts';
import {
  PUBLISH_BODY,
  PUBLISH_HEADERS,
  serializeAlreadyHeld,
  serializePublish,
  serializeReceipts,
  warnOfDeduplication,
  warnSkipped,
} from '../publish/publish.schemas.ts';
import { superStreamReadRoutes } from '../read/read.routes.ts';
import { changeQuery, requireConsent } from '../removals/consent.ts';
import type { Json } from '../schemas/lazy.ts';
import { basisCheck } from '../shared/based-on.ts';
import { checkSuperStream } from '../shared/check-declared.ts';
import type { BodyDefinition } from '../shared/control-body.ts';
import { accepted, parsedBody, requireChanges } from '../shared/control-body.ts';
import { deleteQuery, listOptions, listQuery, serializePage } from '../shared/lists.ts';
import { logFields } from '../shared/problem.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, json, noContent, upserted } from '../shared/route.ts';
import {
  partitionRoute,
  superStreamChange,
  superStreamDeclaration,
  superStreamDescription,
  superStreamList,
  superStreamPublisher,
  superStreamResult,
} from './super-stream.schemas.ts';

const LIST = '/v1/super-streams';

const PATH = `${LIST}/:super_stream`;

export const superStreamChangeBody: BodyDefinition<RetentionChange> = parsedBody(
  superStreamChange,
  { example: { max_age: '30D' } },
  (body) => accepted(parseRetentionChange(requireChanges(body).fields)),
);

export const superStreamRoutes: readonly Route[] = [
  defineRoute({
    id: 'listSuperStreams',
    method: 'GET',
    path: LIST,
    permission: 'authenticated',
    tag: 'Super streams',
    summary: 'List super streams',
    description: 'Returns one page, sorted by name.',
    query: listQuery,
    response: cacheableJson('A page of super streams.', superStreamList),
    errors: STORE_ERRORS,
    example: { query: 'limit=10' },
    handle: async ({ principal, components, query }) =>
      serializePage(
        await listReadable(principal, listOptions(query), (page) =>
          listSuperStreams(components, page),
        ),
        serializeEntry,
      ),
  }),
  defineRoute({
    id: 'declareSuperStream',
    method: 'PUT',
    path: PATH,
    permission: 'configure',
    tag: 'Super streams',
    summary: 'Declare a super stream',
    description:
      'Atomically creates the super stream and all its partitions. If it exists with different settings, returns 409 `settings_mismatch` with the first difference. Without a body, any existing settings are accepted.\n\nPartitions are streams named `<name>-0`, `<name>-1` and so on. They are read like any stream, but cannot be updated or deleted individually.',
    body: parsedBody(
      superStreamDeclaration,
      { optional: true, example: { partitions: 3 }, bytesMax: DECLARATION_BODY_BYTES_MAX },
      (body) => body && accepted(parseSuperStream(body.fields)).declaration,
    ),
    response: upserted('super stream', superStreamDescription),
    errors: [...SUPER_STREAM_ERRORS, ...SETTING_ERRORS, 'settings_mismatch', 'name_taken'],
    example: { body: '{"partitions":3}' },
    mayBeMissing: true,
    async handle({ principal, components, request, params, body }) {
      await checkSuperStream(request, params.super_stream, body?.settings);
      const { created, entry } = await declareSuperStream(components, params.super_stream, {
        principal,
        requested: body,
      });
      const description = await describeDeclared(components, entry).catch(afterWrite);
      request.warnings.addAll([await checkSuperStreamName(components, entry.name)]);
      const declared = { settings: body?.settings, isCreation: created };
      request.warnings.addAll(await checkSuperStreamSettings(components, entry.name, declared));
      return { created, value: serializeDescription(description) };
    },
  }),
  defineRoute({
    id: 'getSuperStream',
    method: 'GET',
    path: PATH,
    permission: 'read',
    tag: 'Super streams',
    summary: 'Get a super stream',
    description: 'Returns the settings, and each partition’s key and retained range.',
    response: cacheableJson('The super stream.', superStreamDescription),
    errors: SUPER_STREAM_ERRORS,
    handle: async ({ components, params }) =>
      serializeDescription(await describeSuperStream(components, params.super_stream)),
  }),
  defineRoute({
    id: 'changeSuperStream',
    method: 'PATCH',
    path: PATH,
    permission: 'configure',
    tag: 'Super streams',
    summary: 'Update the retention of a super stream',
    description:
      'Sets the given fields on every partition; null restores a default. Retention runs before the response is sent. After a failure, some partitions may have changed; retry to finish.',
    query: changeQuery,
    body: superStreamChangeBody,
    response: json('The updated super stream.', superStreamDescription),
    errors: [...SUPER_STREAM_ERRORS, ...SETTING_ERRORS, 'settings_mismatch', 'would_remove'],
    example: { body: '{"max_age":"30D"}' },
    async handle({ principal, components, request, params: { super_stream: name }, query, body }) {
      await checkSuperStream(request, name, body.settings);
      const check = basisCheck({ query, principal }, declaredSettings);
      await requireConsent({ components, principal, query }, async () =>
        (await loadPartitionEntries(components, name)).map((one) => planStreamChange(one, body)),
      );
      const description = await changeSuperStream(components, name, { ...body, check });
      request.warnings.addAll(await checkSuperStreamSettings(components, name, body));
      return serializeDescription(description);
    },
  }),
  defineRoute({
    id: 'deleteSuperStream',
    method: 'DELETE',
    path: PATH,
    permission: 'configure',
    tag: 'Super streams',
    summary: 'Delete a super stream',
    description:
      'Deletes all partitions. After a partial failure, returns 503 with the rest in `remaining`; retry to finish.',
    query: deleteQuery,
    response: noContent('The super stream no longer exists.'),
    errors: SUPER_STREAM_ERRORS,
    example: { query: 'if_exists=true' },
    mayBeMissing: true,
    async handle({ components, params, query }) {
      const removed = await deleteSuperStream(components, params.super_stream);
      if (!removed && !query.if_exists) throw superStreamNotFound(params.super_stream);
    },
  }),
  ...superStreamReadRoutes,
  defineRoute({
    id: 'routeToPartition',
    method: 'GET',
    path: `${PATH}/route`,
    permission: 'read',
    tag: 'Super streams',
    summary: 'Find the partition of a key',
    description:
      'The partition is the key’s MurmurHash3 (x86, 32 bits, seed 104729) modulo the partition count, and never changes.',
    query: () =>
      z.strictObject({
        key: z.string().optional().describe('The message key.'),
        routing_key: z
          .string()
          .optional()
          .describe('The routing key, if the super stream has binding keys. `key` also works.'),
      }),
    response: cacheableJson('The partition.', partitionRoute),
    errors: [...SUPER_STREAM_ERRORS, 'key_required', 'no_route'],
    example: { query: 'key=hello' },
    handle: ({ components, params, query: { key, routing_key: routingKey } }) =>
      routeToPartition(components, params.super_stream, { key, routingKey }),
  }),
  defineRoute({
    id: 'getSuperStreamPublisher',
    method: 'GET',
    path: `${PATH}/publishers/:publisher`,
    permission: 'read',
    alsoAdmits: (principal, name) => permits(principal, 'write', name),
    tag: 'Super streams',
    summary: 'Get a super stream publisher',
    description:
      'A restarted publisher resumes after `max`. Returns 404 if no partition knows the publisher. `write` also allows this request.',
    response: cacheableJson('The publisher.', superStreamPublisher),
    errors: [...SUPER_STREAM_ERRORS, 'publisher_not_found'],
    async handle({ components, params: { super_stream: name, publisher } }) {
      const { partitions, max } = await showSuperStreamPublisher(components, name, publisher);
      return { publisher, partitions, max };
    },
  }),
];

export const superStreamPublishRoute = defineRoute({
  id: 'publishToSuperStream',
  method: 'POST',
  path: `${PATH}/messages`,
  permission: 'write',
  tag: 'Super streams',
  summary: 'Publish to a super stream',
  description:
    'Sends each message to the partition of its `key`, or of its `routing_key` if the super stream has binding keys. If any message has no partition, the request gets 400 `key_required` or 404 `no_route` and nothing is stored. A message in which `key_field` finds no key goes to any one partition.\n\nThe publish is atomic and ordered within each partition, but not across partitions. If one fails, so does the request, and the problem has each outcome in `partitions`. It is a 409 that is not retryable if a retry could store duplicates, but a retryable 503 with `key_field` or `messages_field`. With `publisher` or idempotency keys, a retry stores only the missing messages. Each partition remembers its own idempotency keys. If every partition fails, one of their errors is returned.',
  query: () => publishExchangeQuerySchema.extend(COPY_OPTIONS),
  headers: PUBLISH_HEADERS,
  body: PUBLISH_BODY,
  response: json('The outcome for each partition.', superStreamResult),
  errors: [
    ...SUPER_STREAM_ERRORS,

    'stream_not_found',
    'setting_not_supported',
    'key_required',
    'no_route',
    'publisher_fenced',
    'idempotency_key_reused',
    'message_too_large',
    'too_many_messages',
  ],
  example: {
    contentType: 'application/json',
    body: '{"messages":[{"json":{"page":"/"},"key":"visitor-7"}]}',
  },
  async handle({ request, params: { super_stream: superStream }, query }) {
    return await takeRoutedPublish(request, query, async (routed, built) => {
      refuse(routed.unlessDelayed);
      const published = await publishToSuperStream(request.components, { superStream, ...routed });
      const outcomes = published.partitions.map(({ outcome }) => outcome);
      warnSkipped(request.warnings, outcomes);
      warnOfDeduplication(request.warnings, built, { outcomes });
      // The problem does not have the store's own errors.
      for (const error of partitionFailures(published)) {
        const fields = { ...logFields(request), super_stream: superStream, error };
        request.telemetry.error('partition_failed', fields);
      }
      return checkedResult(published, query);
    });
  },
});

function serializeEntry({ name, superStreamId, layout, settings, createdMs }: SuperStreamEntry) {
  const { settings: shown, effectiveSettings } = describeSettings(settings);
  return {
    name,
    super_stream_id: superStreamId,
    created_at: createdMs,
    partition_count: layout.partitions,
    binding_keys: layout.bindingKeys ?? null,
    settings: shown,
    effective_settings: effectiveSettings,
  };
}

function serializeDescription({
  entry,
  partitions,
}: SuperStreamDescription): Json<typeof superStreamDescription> {
  return {
    ...serializeEntry(entry),
    partitions: partitions.map(({ number, name, streamId, key, first, next }) => {
      return {
        partition: number,
        stream: name,
        stream_id: streamId,
        ...(key !== undefined && { key }),
        first,
        next,
      };
    }),
  };
}

/** Throws unless every partition has taken its messages. */
function checkedResult({ partitions, repeatable }: SuperStreamResult, query: PublishQuery) {
  const reported = partitions.map(serializeOutcome);
  const outcomes = partitions.map(({ number, outcome }) => ({
    name: `partition ${number}`,
    outcome,
  }));
  const receipts = {
    held: serializeReceipts(
      partitions.flatMap(({ outcome }) => ('published' in outcome ? outcome.published.held : [])),
    ),
    ...serializeAlreadyHeld(
      partitions.flatMap(({ outcome }) => ('published' in outcome ? outcome.published : [])),
    ),
  };
  requireAllTaken({ outcomes, repeatable, details: { partitions: reported, ...receipts } }, query);
  const sum = (field: 'stored' | 'duplicates') =>
    reported.reduce((all, { [field]: count }) => all + count, 0);
  return {
    stored: sum('stored'),
    duplicates: sum('duplicates'),
    partitions: reported,
    ...receipts,
  };
}

function partitionFailures({ partitions }: SuperStreamResult): readonly unknown[] {
  return partitions.flatMap(({ outcome }) => (outcome.kind === 'failed' ? [outcome.error] : []));
}

function serializeOutcome({ number, stream, indexes, outcome }: PartitionOutcome) {
  const named = { partition: number, stream, indexes, outcome: outcome.kind };
  if (!('published' in outcome)) {
    return { ...named, stored: 0, duplicates: 0, ...serializeFailure(outcome) };
  }
  const { held: _, already_held: _first, ...fields } = serializePublish(outcome.published);
  return { ...named, ...fields };
}
