/** Routes that manage streams and their fencing tokens (SPEC P5, T17). */

import * as z from 'zod';
import { FENCING_TOKEN_BYTES_MAX } from '../../../core/log/limits.ts';
import { parseSettings } from '../../../core/log/parse-settings.ts';
import { listReadable } from '../../../services/access/readable-lists.ts';
import { loadStreamEntry, planStreamChange } from '../../../services/removals/plan-changes.ts';
import { streamNotFound } from '../../../services/shared/log-error.ts';
import type { SettingsChange } from '../../../services/streams/change-stream.ts';
import {
  changeStream,
  deleteStream,
  rejectPartition,
  setFencingToken,
  showFencingToken,
} from '../../../services/streams/change-stream.ts';
import { checkStreamSettings } from '../../../services/streams/check-settings.ts';
import { declareStream } from '../../../services/streams/declare-stream.ts';
import type { StreamDescription } from '../../../services/streams/describe-stream.ts';
import {
  declaredSettings,
  describeStream,
  listStreams,
} from '../../../services/streams/describe-stream.ts';
import { checkStreamName } from '../../../services/super-streams/shared-name.ts';
import { SETTING_ERRORS, STORE_ERRORS, STREAM_ERRORS } from '../openapi/operation.ts';
import { changeQuery, requireConsent } from '../removals/consent.ts';
import type { Json } from '../schemas/lazy.ts';
import { boundedText } from '../schemas/log-values.ts';
import { serializeHolders, serializeRetention } from '../segments/segment.schemas.ts';
import { basisCheck } from '../shared/based-on.ts';
import { checkStream } from '../shared/check-declared.ts';
import type { BodyDefinition } from '../shared/control-body.ts';
import { accepted, jsonBody, parsedBody, requireChanges } from '../shared/control-body.ts';
import { deleteQuery, listOf, listOptions, listQuery, serializePage } from '../shared/lists.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, json, noContent, upserted } from '../shared/route.ts';
import {
  serializeEviction,
  streamDescription,
  streamEntry,
  streamSettings,
} from './stream.schemas.ts';

const PATH = '/v1/streams/:stream';

export const streamChangeBody: BodyDefinition<SettingsChange> = parsedBody(
  streamSettings,
  { example: { max_length_bytes: 1_073_741_824 } },
  (body) => accepted(parseSettings(requireChanges(body).fields)),
);

export const streamRoutes: readonly Route[] = [
  defineRoute({
    id: 'listStreams',
    method: 'GET',
    path: '/v1/streams',
    permission: 'authenticated',
    tag: 'Streams',
    summary: 'List streams',
    description:
      'Paging returns each stream at most once, even while streams are created or deleted.',
    query: listQuery,
    response: cacheableJson('A page of streams.', () => listOf(streamEntry())),
    errors: STORE_ERRORS,
    example: { query: 'prefix=ord&limit=10' },
    handle: async ({ principal, components, query }) =>
      serializePage(
        await listReadable(principal, listOptions(query), (page) => listStreams(components, page)),
        serializeEntry,
      ),
  }),
  defineRoute({
    id: 'declareStream',
    method: 'PUT',
    path: PATH,
    permission: 'configure',
    tag: 'Streams',
    summary: 'Declare a stream',
    description:
      'Creates the stream if it is missing. If it exists with different settings, returns 409 `settings_mismatch` with the first difference. Without a body, any existing settings are accepted.',
    body: parsedBody(
      streamSettings,
      { optional: true, example: { max_age: '7D' } },
      (body) => body && accepted(parseSettings(body.fields)).settings,
    ),
    response: upserted('stream', streamDescription),
    errors: [...STREAM_ERRORS, ...SETTING_ERRORS, 'settings_mismatch', 'name_taken'],
    mayBeMissing: true,
    async handle({ principal, components, request, params, body }) {
      await checkStream(request, params.stream, body);
      const { created, description } = await declareStream(components, params.stream, body);
      if (created) request.warnings.addAll([await checkStreamName(components, params.stream)]);
      const declared = { principal, settings: body, isCreation: created };
      request.warnings.addAll(await checkStreamSettings(components, description, declared));
      return { created, value: serializeDescription(description) };
    },
  }),
  defineRoute({
    id: 'getStream',
    method: 'GET',
    path: PATH,
    permission: 'read',
    tag: 'Streams',
    summary: 'Get a stream',
    description:
      'Returns the declared and effective settings, the retained range, and why the oldest segment is still retained.',
    response: cacheableJson('The stream.', streamDescription),
    errors: STREAM_ERRORS,
    handle: async ({ components, params }) =>
      serializeDescription(await describeStream(components, params.stream)),
  }),
  defineRoute({
    id: 'changeStream',
    method: 'PATCH',
    path: PATH,
    permission: 'configure',
    tag: 'Streams',
    summary: 'Update stream settings',
    description:
      'Sets the given fields; null restores a default. Retention runs before the response is sent. Partitions of a super stream cannot be updated individually.',
    query: changeQuery,
    body: streamChangeBody,
    response: json('The updated stream.', streamDescription),
    errors: [...STREAM_ERRORS, ...SETTING_ERRORS, 'forbidden', 'settings_mismatch', 'would_remove'],
    example: { body: '{"max_length_bytes":1073741824}' },
    async handle({ principal, components, request, params, query, body }) {
      await checkStream(request, params.stream, body.settings);
      const check = basisCheck({ query, principal }, declaredSettings);
      await requireConsent({ components, principal, query }, async () => {
        const entry = await loadStreamEntry(components, params.stream);
        rejectPartition(entry, 'changed');
        return [planStreamChange(entry, { ...body, check })];
      });
      const description = await changeStream(components, params.stream, { ...body, check });
      const changed = { ...body, principal };
      request.warnings.addAll(await checkStreamSettings(components, description, changed));
      return serializeDescription(description);
    },
  }),
  defineRoute({
    id: 'deleteStream',
    method: 'DELETE',
    path: PATH,
    permission: 'configure',
    tag: 'Streams',
    summary: 'Delete a stream',
    description:
      'Takes effect immediately; storage is reclaimed later. A stream recreated with the same name starts at offset 0 with a new `stream_id`. Partitions of a super stream cannot be deleted individually.',
    query: deleteQuery,
    response: noContent('The stream no longer exists.'),
    errors: [...STREAM_ERRORS, 'forbidden'],
    example: { query: 'if_exists=true' },
    mayBeMissing: true,
    async handle({ components, params, query }) {
      const removed = await deleteStream(components, params.stream);
      if (!removed && !query.if_exists) throw streamNotFound(params.stream);
    },
  }),
];

export const fencingTokenRoutes: readonly Route[] = [
  defineRoute({
    id: 'getFencingToken',
    method: 'GET',
    path: `${PATH}/fencing-token`,
    permission: 'read',
    tag: 'Retention',
    summary: 'Get the fencing token',
    description: 'Returns the token that fences off earlier writers.',
    response: cacheableJson('The token.', () =>
      z.object({ fencing_token: z.string().nullable().describe('Null if none is set.') }),
    ),
    errors: STREAM_ERRORS,
    handle: async ({ components, params }) => ({
      fencing_token: (await showFencingToken(components, params.stream)) ?? null,
    }),
  }),
  defineRoute({
    id: 'setFencingToken',
    method: 'PUT',
    path: `${PATH}/fencing-token`,
    permission: 'configure',
    tag: 'Retention',
    summary: 'Set the fencing token',
    description:
      'Replaces any existing token. A new writer sets its own token and sends it with every publish. Publishes with a different token get 412 `fenced`; publishes without one are not checked.',
    body: jsonBody(
      () =>
        z.strictObject({
          fencing_token: boundedText(FENCING_TOKEN_BYTES_MAX).describe('1 to 255 characters.'),
        }),
      { example: { fencing_token: 'writer-2' } },
    ),
    response: upserted('fencing token', () => z.object({ fencing_token: z.string() })),
    errors: STREAM_ERRORS,
    example: { body: '{"fencing_token":"writer-2"}' },
    async handle({ components, params, body }) {
      const replaced = await setFencingToken(components, params.stream, body.fencing_token);
      return { created: !replaced, value: body };
    },
  }),
  defineRoute({
    id: 'removeFencingToken',
    method: 'DELETE',
    path: `${PATH}/fencing-token`,
    permission: 'configure',
    tag: 'Retention',
    summary: 'Remove the fencing token',
    description: 'Afterwards, a publish with any token gets 412 `fenced`.',
    response: noContent('The stream has no token.'),
    errors: STREAM_ERRORS,
    async handle({ components, params }) {
      await setFencingToken(components, params.stream, undefined);
    },
  }),
];

type EntryDescription = Pick<
  StreamDescription,
  'name' | 'streamId' | 'createdMs' | 'settings' | 'effectiveSettings'
>;

function serializeEntry(entry: EntryDescription): Json<typeof streamEntry> {
  const { name, streamId, createdMs, settings, effectiveSettings } = entry;
  return {
    name,
    stream_id: streamId,
    created_at: createdMs,
    settings,
    effective_settings: effectiveSettings,
  };
}

function serializeDescription(description: StreamDescription): Json<typeof streamDescription> {
  const { first, next, messages, bytes, segments, oldestMs, retention, deletion, groups } =
    description;
  return {
    ...serializeEntry(description),
    first,
    next,
    messages,
    bytes,
    segments,
    oldest: oldestMs,
    held_by: serializeHolders(retention),
    retention: serializeRetention(retention, description.holds),
    ...(deletion && {
      deletion: { waits_for: deletion.waitsFor, at: deletion.atMs, why: deletion.why },
    }),
    groups,
    ...(description.restores && {
      restores: description.restores.map(({ at, next }) => ({ at, next })),
    }),
    ...serializeEviction(description.earlyEviction),
  };
}
