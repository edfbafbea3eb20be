/** Routes that read messages and resolve positions. */

import type * as z from 'zod';
import { permitsView } from '../../../core/access/permission.ts';
import { selectionHash } from '../../../core/consumers/selection.ts';
import type { MessageFilter } from '../../../core/filter/filter.ts';
import type { AcceptedFilter, RawFilter } from '../../../core/filter/parse-filter.ts';
import { parseFilter, parseMatch } from '../../../core/filter/parse-filter.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { READ_BYTES_DEFAULT } from '../../../core/log/limits.ts';
import type { SuperStreamName } from '../../../core/super-streams/super-stream.ts';
import { authorizeView } from '../../../services/access/authorize.ts';
import {
  type MessagePage,
  readMessages,
  usefulWaitMs,
} from '../../../services/read/read-messages.ts';
import { readNewest } from '../../../services/read/read-newest.ts';
import { resolveOffset } from '../../../services/read/resolve-offset.ts';
import { refuseUnmatchable } from '../../../services/shared/check-filter.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { rollbackWarning } from '../../../services/streams/missed-restore.ts';
import { partitionToRead } from '../../../services/super-streams/route-to-partition.ts';
import { linkAbort } from '../../../wire/linked-abort.ts';
import { pollLifetime } from '../access/guard.ts';
import { describeSyntaxError } from '../body/json-body.ts';
import type { RequestHeader } from '../openapi/operation.ts';
import {
  NOT_MODIFIED,
  POSITION_ERRORS,
  STREAM_ERRORS,
  SUPER_STREAM_ERRORS,
} from '../openapi/operation.ts';
import type { JsonDocument } from '../shared/control-body.ts';
import { parsedBody } from '../shared/control-body.ts';
import { validate } from '../shared/query.ts';
import type { Ingress, RouteRequest } from '../shared/request.ts';
import { matchesEtag, notModifiedResponse, type PlainResponse } from '../shared/response.ts';
import { defineRoute, json, type Route, rawResponse } from '../shared/route.ts';
import { cursorReader, requestCursor } from './cursors.ts';
import { fitPage } from './fitted-page.ts';
import { followResponse } from './follow.ts';
import { bodyEncoding } from './message-json.ts';
import { READ_RESPONSES, resolvedOffset } from './page.schemas.ts';
import { blockLimit, boundedWait, LARGE_PAGE_BYTES, pageBytesMax } from './page-limits.ts';
import {
  immutablePage,
  metadataHeaders,
  type PageResponseOptions,
  pageResponse,
  serializeGap,
} from './page-response.ts';
import { negotiateFormat, type ReadFormat } from './read-format.ts';
import {
  checkRead,
  checkStart,
  keyReadBodySchema,
  keyReadSchema,
  type ReadParameters,
  readBodySchema,
  readBounds,
  readSchema,
  rejectConflicts,
  startRequest,
  startSchema,
} from './read-parameters.schemas.ts';
import { requestSource, SOURCE_HEADER } from './source-header.ts';

const LAST_EVENT_ID: RequestHeader = {
  name: 'Last-Event-ID',
  description: 'With `as=sse`, resumes after the event with this id.',
  example: '119,120,3840',
};

const errors = [...STREAM_ERRORS, ...POSITION_ERRORS, 'invalid_filter', 'not_acceptable'] as const;

export const readRoutes: readonly Route[] = [
  defineRoute({
    id: 'readMessages',
    method: 'GET',
    path: '/v1/streams/:stream/messages',
    permission: 'read',
    admitsView: 'any_key',
    tag: 'Read',
    summary: 'Read messages',
    description:
      'Returns a page of messages; pass its `cursor` as `from` to continue. `wait` long-polls for the first message. `as=sse` follows the stream as server-sent events, and `follow=true` follows it as lines. To page backwards, use `newest`, and pass each page’s `previous` as `before`.\n\nIf requested messages are no longer retained, the response reports a `gap`.\n\nA read with a `filter` scans about 32 MiB at most, so a page can be empty while `up_to_date` is false. Continue from its `cursor`.\n\nA page within sealed segments that was ended by `limit` or `max_bytes` is immutable. It has an `ETag`, and omits `first`, `tail` and `up_to_date`. It can be cached indefinitely if the request has a cursor, `if_stream_id` or `Varve-Source-Id`, and must otherwise be revalidated.\n\nWith `Accept: application/vnd.varve.messages; blocks=zstd`, packed history is sent in its stored, compressed form. The first block can start before the requested position, and `max_bytes` defaults to 4 MiB.\n\nA `view` scope also allows a read without `consumer`. If the scope has a key, `key` must be that key.',
    query: () => readSchema,
    headers: [LAST_EVENT_ID, SOURCE_HEADER],
    response: rawResponse({ ...READ_RESPONSES, 304: NOT_MODIFIED }),
    errors,
    example: { query: 'from=first&limit=100' },
    handle: ({ request, params, query }) => readStream(request, params.stream, queryInput(query)),
  }),
  defineRoute({
    id: 'readMessagesByBody',
    method: 'POST',
    path: '/v1/streams/:stream/read',
    permission: 'read',
    admitsView: 'any_key',
    tag: 'Read',
    summary: 'Read messages with a JSON request',
    description:
      'Works like `GET …/messages`, with the parameters as JSON fields. Use it for large filters. Responses are not cacheable.',
    headers: [LAST_EVENT_ID, SOURCE_HEADER],
    body: parsedBody(
      () => readBodySchema,
      { optional: true, example: { from: -100, limit: 100, filter: { region: 'eu' } } },
      (body) => parseReadBody(body, readBodySchema),
    ),
    response: rawResponse(READ_RESPONSES),
    errors,
    example: { body: '{"from":-100}' },
    handle: ({ request, params, body }) => readStream(request, params.stream, body),
  }),
  defineRoute({
    id: 'resolveOffset',
    method: 'GET',
    path: '/v1/streams/:stream/offsets',
    permission: 'read',
    admitsView: 'all_keys',
    tag: 'Read',
    summary: 'Resolve a position',
    description:
      'Returns the offset at which a read would start, without reading messages. A `view` scope without a key also allows this.',
    query: () => startSchema,
    headers: [SOURCE_HEADER],
    response: json('The resolved position.', resolvedOffset),
    errors: [...STREAM_ERRORS, ...POSITION_ERRORS],
    example: { query: 'from=1h' },
    async handle({ components, request, params: { stream }, query }) {
      authorizeView(request.principal, stream, query);
      const start = { stream, ...startRequest(query, { source: requestSource(request) }) };
      const { gap, streamId, timeOutside, isCommitIgnored, rollback, ...rest } =
        await resolveOffset(components, start);
      request.warnings.addAll([rollbackWarning(stream, 'from', rollback)]);
      checkStart(request.warnings, query, {
        ...rest,
        timeOutside,
        isCommitIgnored,
        ...(gap && { gap }),
      });
      return { ...rest, ...(gap && { gap: serializeGap(gap) }), stream_id: streamId };
    },
  }),
];

const keyErrors = [...new Set([...SUPER_STREAM_ERRORS, ...errors])];

export const superStreamReadRoutes: readonly Route[] = [
  defineRoute({
    id: 'readSuperStream',
    method: 'GET',
    path: '/v1/super-streams/:super_stream/messages',
    permission: 'read',
    admitsView: 'any_key',
    tag: 'Super streams',
    summary: 'Read the messages of a key',
    description:
      'Reads or follows the partition of `key`, like `GET /v1/streams/{stream}/messages`. Offsets and `stream_id` are those of the partition. A `view` scope also allows this. For a consumer, or with binding keys, read the partition by its own name instead.',
    query: keyReadSchema,
    headers: [LAST_EVENT_ID, SOURCE_HEADER],
    response: rawResponse({ ...READ_RESPONSES, 304: NOT_MODIFIED }),
    errors: keyErrors,
    example: { query: 'key=visitor-7' },
    handle: ({ request, params, query }) =>
      readKey(request, params.super_stream, queryInput(query)),
  }),
  defineRoute({
    id: 'readSuperStreamByBody',
    method: 'POST',
    path: '/v1/super-streams/:super_stream/read',
    permission: 'read',
    admitsView: 'any_key',
    tag: 'Super streams',
    summary: 'Read the messages of a key with a JSON request',
    description: 'Works like `GET …/messages`, with the parameters as JSON fields.',
    headers: [LAST_EVENT_ID, SOURCE_HEADER],
    body: parsedBody(keyReadBodySchema, { example: { key: 'visitor-7' } }, (body) =>
      parseReadBody(body, keyReadBodySchema()),
    ),
    response: rawResponse(READ_RESPONSES),
    errors: keyErrors,
    example: { body: '{"key":"visitor-7"}' },
    handle: ({ request, params, body }) => readKey(request, params.super_stream, body),
  }),
];

interface ReadInput<Parameters = ReadParameters> {
  readonly parameters: Parameters;
  readonly source: FilterSource | undefined;
}

/** Takes the filter from the source text, because parsing rounds its numbers (SPEC F1, F8). */
function parseReadBody<Schema extends z.ZodObject>(
  body: JsonDocument | undefined,
  schema: Schema,
): ReadInput<z.output<Schema>> {
  const text = body?.textOf('filter');
  return {
    parameters: validate(body?.fields ?? {}, schema),
    source: text === undefined || text === 'null' ? undefined : { kind: 'json', text },
  };
}

function queryInput<Query extends { readonly filter?: string | undefined }>(
  query: Query,
): ReadInput<Query> {
  return {
    parameters: query,
    source: query.filter === undefined ? undefined : { kind: 'query', text: query.filter },
  };
}

function readStream(
  request: RouteRequest,
  stream: StreamName,
  input: ReadInput,
): Promise<PlainResponse> {
  authorizeView(request.principal, stream, input.parameters);
  return read(request, { stream, isCacheable: permitsView(request.principal, stream) }, input);
}

async function readKey(
  request: RouteRequest,
  name: SuperStreamName,
  { parameters, source }: ReadInput<ReadParameters & { readonly key: string }>,
): Promise<PlainResponse> {
  authorizeView(request.principal, name, parameters);
  const partition = await partitionToRead(request.components, name, parameters.key);
  return await read(
    request,
    { stream: partition.name, isCacheable: permitsView(request.principal, name) },
    {
      parameters: { ...parameters, if_stream_id: parameters.if_stream_id ?? partition.streamId },
      source,
    },
  );
}

interface ReadTarget {
  readonly stream: StreamName;
  /** False for a caller who may see only some keys (SPEC A18). */
  readonly isCacheable: boolean;
}

async function read(
  request: RouteRequest,
  { stream, isCacheable }: ReadTarget,
  { parameters, source }: ReadInput,
): Promise<PlainResponse> {
  const parsed = readFilter(parameters, source);
  refuseUnmatchable(parsed);
  const filter = withKey(parsed?.filter, parameters.key);
  // A round of scanning costs as much as a large page.
  const takeTurn = () => request.turns.pages.take();
  const filtering = filter && { filter, takeTurn };
  const format = parameters.as ?? negotiateFormat(request.raw.headers.get('accept'));
  const selection = consumerSelection(parameters, { filter, format });
  const reader = cursorReader(parameters, { filter, selection });
  const start = {
    stream,
    ...startRequest(parameters, { source: requestSource(request), selection }),
    ...(filtering && { filtering }),
  };
  rejectFollow(format, parameters);
  const bounds = boundedWait(request, readBounds(parameters));
  const isLive = format === 'sse' || parameters.follow === true;
  rejectConflicts(parameters, isLive);
  if (isLive) {
    rejectBuffering(request.ingress);
    return await followResponse(request, { start, format, parameters, reader });
  }

  // Abort listeners are too costly for short reads.
  const isLong = bounds.waitMs > 0 || filter !== undefined;
  const lifetime = isLong ? pollLifetime(request) : linkAbort();
  try {
    const wantsMore = bounds.bytesMax > READ_BYTES_DEFAULT;
    if (wantsMore) await request.turns.pages.take();
    const bytesMax = Math.min(bounds.bytesMax, pageBytesMax(request));
    const input = { ...start, ...bounds, bytesMax, ...blockLimit(request, format, parameters) };
    const found = await (parameters.newest === undefined
      ? readMessages(request.components, input, lifetime.signal)
      : readNewest(request.components, { ...input, takeTurn }, lifetime.signal));
    const { warnings } = request;
    warnings.addAll([rollbackWarning(stream, 'from', found.rollback)]);
    // The client reads this format, and its correct readers have a commit ignored at each rewind.
    const isCommitIgnored = found.isCommitIgnored && format !== 'binary';
    checkRead(warnings, parameters, { ...found, isCommitIgnored });
    const rendered = {
      stream,
      format,
      reader,
      ...bodyEncoding(parameters.body),
      waited: usefulWaitMs(bounds, request.components.clock.nowMs()) > 0,
      ...warnings.fields,
    };
    const { page, options } = fitPage(found, rendered, request.ingress?.responseBytesMax);
    const bytes = bufferedBytes(page);
    request.unsent.add(bytes);
    if (!wantsMore && bytes > LARGE_PAGE_BYTES) await request.turns.pages.take();
    const immutable = isCacheable
      ? immutablePage(request, parameters, { page, options, filter })
      : undefined;
    return respond(request, page, { ...options, immutable });
  } finally {
    lifetime.end();
  }
}

/** Undefined without a consumer. */
function consumerSelection(
  { consumer, commit, limit }: ReadParameters,
  { filter, format }: { readonly filter: MessageFilter | undefined; readonly format: ReadFormat },
): number | undefined {
  if (consumer === undefined) return undefined;
  // The client of 0.12.0 leaves out its key and filter in the last commit of `consume()`.
  const isNumber = commit !== undefined && requestCursor(commit) === undefined;
  const isLastCommit = isNumber && limit === 1 && format === 'binary' && filter === undefined;
  return isLastCommit ? undefined : selectionHash(filter);
}

function respond(
  request: RouteRequest,
  page: MessagePage,
  options: PageResponseOptions,
): PlainResponse {
  const { format, immutable } = options;
  if (immutable !== undefined && matchesEtag(request, immutable.etag)) {
    return notModifiedResponse(metadataHeaders(request, page, options));
  }
  if (request.raw.method !== 'HEAD') request.metrics.read(format, page.blocks ?? page.chunks);
  return pageResponse(request, page, options);
}

function bufferedBytes({ blocks, chunks }: MessagePage): number {
  const sizes = blocks?.map(({ encoded }) => encoded.length) ?? chunks.map(({ bytes }) => bytes);
  return sizes.reduce((sum, size) => sum + size, 0);
}

function rejectBuffering(ingress: Ingress | undefined): void {
  if (ingress?.responseBytesMax === undefined) return;
  throw new LogError(
    'the gateway buffers responses, so live reads are unavailable; long-poll with wait=20',
    { code: 'not_acceptable', details: { field: 'wait' } },
  );
}

function rejectFollow(format: ReadFormat, { follow }: ReadParameters): void {
  if (!follow || format === 'sse' || format === 'ndjson' || format === 'text') return;
  throw new LogError('follow requires as=ndjson, as=text or as=sse', {
    code: 'invalid_request',
    details: { field: 'follow' },
  });
}

function withKey(
  filter: MessageFilter | undefined,
  key: string | undefined,
): MessageFilter | undefined {
  if (key === undefined) return filter;
  // UTF-8 would turn an unpaired surrogate into U+FFFD, which is another key.
  if (!key.isWellFormed())
    throw invalid('key', 'key contains an unpaired surrogate; send valid Unicode');
  return { match: 'all', parts: [], matchUnfiltered: false, ...filter, key };
}

type FilterSource = Pick<RawFilter, 'kind' | 'text'>;

/** Undefined if all messages match. Validates `match` even without a filter. */
function readFilter(
  { match, match_unfiltered }: ReadParameters,
  source: FilterSource | undefined,
): AcceptedFilter | undefined {
  const parsedMatch = parseMatch(match ?? 'all');
  if (parsedMatch === undefined) throw invalid('match', 'match must be all or any');
  if (source === undefined) return undefined;

  const matchUnfiltered = match_unfiltered ?? false;
  const parsed = parseFilter({ ...source, match: parsedMatch, matchUnfiltered });
  if (parsed.kind === 'ok') return parsed.filter.parts.length === 0 ? undefined : parsed;
  const syntax = /^\s*[[{]/.test(source.text) && describeSyntaxError(Buffer.from(source.text));
  throw new LogError(syntax ? `${parsed.reason}: ${syntax}` : parsed.reason, {
    code: 'invalid_filter',
    details: { field: parsed.path },
  });
}
