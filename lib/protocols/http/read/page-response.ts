/** Builds the response for a page of messages. Metadata goes in headers, and for JSON also in the body. */

import { remainingMs } from '../../../core/access/permission.ts';
import type { MessageFilter } from '../../../core/filter/filter.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { restoreTag } from '../../../core/log/restores.ts';
import { sourceIdOf } from '../../../core/log/source-id.ts';
import { VERSION } from '../../../core/version.ts';
import type { Warning } from '../../../core/warnings/warning.ts';
import type { StoredBlock } from '../../../ports/log-store.ts';
import type { MessagePage, PageMetadata } from '../../../services/read/read-messages.ts';
import { encodeFrameHeader } from '../../../wire/frame.ts';
import type { RouteRequest } from '../shared/request.ts';
import type { ResponseHeaders } from '../shared/response.ts';
import {
  okResponse,
  type PlainResponse,
  piecesResponse,
  responseHeaders,
  sha256,
} from '../shared/response.ts';
import { ByteWriter } from './byte-writer.ts';
import {
  type CursorReader,
  endTimeMs,
  immutableCursor,
  pageCursor,
  requestCursor,
} from './cursors.ts';
import { writeEventArray } from './event-json.ts';
import {
  framePieces,
  writeBodyLines,
  writeMessageArray,
  writeMessageLines,
} from './message-json.ts';
import { FORMAT_TYPES, type ReadFormat } from './read-format.ts';
import type { ReadParameters } from './read-parameters.schemas.ts';
import { requestSource } from './source-header.ts';

/** Estimated size of the fields other than the body. */
const MESSAGE_OVERHEAD_BYTES = 96;

/** Suggested delay for a reader at the tail that is not long polling, or at `until`. */
const POLL_AFTER_MS = 1_000;

interface ImmutablePage {
  readonly etag: string;
  readonly cursor: string;
}

interface MetadataOptions {
  readonly format: ReadFormat;
  readonly reader: CursorReader;
  /** Set for an immutable page, which omits changing metadata (SPEC LR6). */
  readonly immutable?: ImmutablePage | undefined;
}

export interface PageResponseOptions extends MetadataOptions {
  readonly stream: StreamName;
  readonly format: Exclude<ReadFormat, 'sse'>;
  readonly base64: boolean;
  readonly parsed?: boolean;
  readonly warnings?: readonly Warning[];
  readonly waited: boolean;
}

export function pageResponse(
  request: RouteRequest,
  page: MessagePage,
  options: PageResponseOptions,
): PlainResponse {
  const { format } = options;
  const headers = () => metadataHeaders(request, page, options);
  if (page.blocks !== undefined) return piecesResponse(page.blocks.flatMap(blockFrame), headers());
  // A streaming Function URL may never finish a 200 that has no body (SPEC LR9).
  const isStreamed =
    request.ingress !== undefined && request.ingress.responseBytesMax === undefined;
  if (isStreamed && page.chunks.length === 0) {
    if (format === 'binary') return piecesResponse([emptyFrame(page.next)], headers());
    if (format === 'ndjson' || format === 'text') {
      const { 'content-type': _, ...metadata } = headers();
      return { status: 204, headers: metadata };
    }
  }
  if (format === 'binary') return piecesResponse(framePieces(page.chunks), headers());

  const body = renderPage(page, { ...options, format });
  return okResponse(body, headers());
}

function blockFrame({ base, count, timeMs, encoded }: StoredBlock): Uint8Array[] {
  const position = { base, timestampMs: timeMs };
  return [encodeFrameHeader({ count, records: encoded, position, isBlock: true }), encoded];
}

/** Has a position, because clients check that the frames of a page end at `next`. */
function emptyFrame(base: number): Uint8Array {
  return encodeFrameHeader({
    count: 0,
    records: new Uint8Array(),
    position: { base, timestampMs: 0 },
  });
}

export function pageResponseBytes(page: MessagePage, options: PageResponseOptions): number {
  const { format } = options;
  if (format !== 'binary') return renderPage(page, { ...options, format }).length;
  return framePieces(page.chunks).reduce((sum, { length }) => sum + length, 0);
}

function renderPage(page: MessagePage, options: TextPageOptions): Uint8Array<ArrayBuffer> {
  const writer = new ByteWriter(expectedBytes(page));
  writePage(writer, page, options);
  return writer.finish();
}

function expectedBytes({ chunks }: MessagePage): number {
  const bytes = chunks.reduce((sum, { records }) => sum + records.length, 0);
  const count = chunks.reduce((sum, chunk) => sum + chunk.count, 0);
  return bytes + count * MESSAGE_OVERHEAD_BYTES + 1024;
}

interface TextPageOptions extends PageResponseOptions {
  readonly format: Exclude<PageResponseOptions['format'], 'binary'>;
}

function writePage(writer: ByteWriter, page: MessagePage, options: TextPageOptions): void {
  const { base64, parsed = false } = options;
  switch (options.format) {
    case 'json':
      writer.ascii('{"messages":');
      writeMessageArray(writer, page.chunks, { base64, parsed, oneLine: false });
      writer.utf8(`,${JSON.stringify(metadataFields(page, options)).slice(1)}`);
      break;
    case 'ndjson':
      writeMessageLines(writer, page.chunks, { base64, parsed });
      break;
    case 'text':
      writeBodyLines(writer, page.chunks);
      break;
    case 'cloudevents':
      writeEventArray(writer, page.chunks, {
        base64,
        stream: options.stream,
        streamId: page.streamId,
      });
  }
}

function metadataFields(page: MessagePage, options: PageResponseOptions) {
  const { waited, immutable, reader, warnings } = options;
  const isUntilReached = page.ended === 'until';
  // A loop that stops at an empty page need not sleep before it.
  const isStalled = isUntilReached && page.next === page.resolved.offset;
  return {
    next: page.next,
    cursor: immutable?.cursor ?? pageCursor(page, reader),
    previous: page.previous,
    ...(!immutable && { first: page.first, tail: page.tail, up_to_date: page.upToDate }),
    ...(isUntilReached && { until_reached: true }),
    resolved: page.resolved,
    stream_id: page.streamId,
    ...(!immutable && { source_id: sourceIdOf(page) }),
    generation: page.generation,
    ...(page.gap && { gap: serializeGap(page.gap) }),
    ...(page.clamped && { clamped: true }),
    poll_after_ms: isStalled || (page.upToDate && !waited) ? POLL_AFTER_MS : 0,
    warnings,
  };
}

export function serializeGap(gap: NonNullable<PageMetadata['gap']>) {
  const { requested, firstAvailable, missing, lost } = gap;
  return { requested, first_available: firstAvailable, missing, ...(lost && { lost }) };
}

export function metadataHeaders(
  request: RouteRequest,
  metadata: PageMetadata,
  { format, reader, immutable }: MetadataOptions,
): ResponseHeaders {
  const warnings = format === 'json' ? undefined : request.warnings.fields?.warnings;
  return responseHeaders(request, {
    'content-type': FORMAT_TYPES[format],
    vary: 'Accept, Accept-Encoding, Authorization, Varve-Source-Id',
    'varve-cursor': immutable?.cursor ?? pageCursor(metadata, reader),
    'varve-next': String(metadata.next),
    ...(metadata.previous !== undefined && { 'varve-previous': String(metadata.previous) }),
    'varve-stream-id': metadata.streamId,
    'varve-source-id': sourceIdOf(metadata),
    'varve-resolved': asciiJson(metadata.resolved),
    ...(immutable === undefined
      ? mutableHeaders(metadata)
      : { etag: immutable.etag, 'cache-control': immutableCacheControl(request, metadata) }),
    ...(metadata.gap && { 'varve-gap': JSON.stringify(serializeGap(metadata.gap)) }),
    ...(metadata.generation !== undefined && { 'varve-generation': String(metadata.generation) }),
    ...(metadata.ended === 'until' && { 'varve-until-reached': 'true' }),
    ...(metadata.clamped && { 'varve-clamped': 'true' }),
    ...(metadata.ahead?.length && { 'varve-ahead': metadata.ahead.join(',') }),
    ...(warnings && { 'varve-warnings': asciiJson(warnings) }),
  });
}

/** Headers must be ASCII, but consumer names need not be. */
function asciiJson(value: unknown): string {
  return JSON.stringify(value).replaceAll(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

function mutableHeaders({ first, tail, upToDate }: PageMetadata): ResponseHeaders {
  return {
    'varve-first': String(first),
    'varve-tail': String(tail),
    'varve-up-to-date': String(upToDate),
  };
}

export interface ImmutablePageOptions {
  readonly page: MessagePage;
  readonly options: PageResponseOptions;
  readonly filter: MessageFilter | undefined;
}

/**
 * Undefined unless the page is immutable: a GET from an exact offset or a cursor, ended by its own limits within
 * sealed segments (SPEC LR6).
 */
export function immutablePage(
  { raw }: Pick<RouteRequest, 'raw'>,
  parameters: ReadParameters,
  { page, options, filter }: ImmutablePageOptions,
): ImmutablePage | undefined {
  const { wait, until, follow, consumer } = parameters;
  const given = requestCursor(parameters.from);
  const from = given?.offset ?? parameters.from;
  const isOpenEnded = wait !== undefined || until !== undefined || follow === true;
  const isPlain = !isOpenEnded && consumer === undefined;
  // An immutable cursor has the time of the page's end, at which the offered offsets did not exist yet.
  const hasOffer = Boolean(page.ahead?.length);
  const isCacheable = raw.method !== 'POST' && isPlain && !hasOffer && isExactOffset(from, page);
  const timeMs = endTimeMs(page);
  const isComplete = (page.ended === 'limit' || page.ended === 'bytes') && timeMs !== undefined;
  if (!isCacheable || !isComplete || page.gap !== undefined || page.next > page.sealedEnd) {
    return undefined;
  }
  // Built from the inputs, because hashing the body costs as much as reading it.
  const parts = [page.streamId, String(from), page.next, timeMs, options.format, VERSION];
  if (options.base64) parts.push('base64');
  if (options.parsed) parts.push('parsed');
  if (filter !== undefined) parts.push(sha256(JSON.stringify(filter)).slice(0, 22));
  const etag = `"${restoreTag(page, page.next - 1)}${parts.join('-')}"`;
  // The later its time, the less the next request must read to check the cursor.
  const latestMs = Math.max(timeMs, given?.timeMs ?? 0);
  return { etag, cursor: immutableCursor(page, latestMs, options.reader) };
}

/** The response echoes `from`, so only the canonical spelling qualifies. */
function isExactOffset(from: string | number | undefined, { resolved }: MessagePage): boolean {
  return String(from) === String(resolved.offset);
}

const YEAR_SECONDS = 31_536_000;

/** A cached page must not outlive the token that read it (SPEC A7). */
function immutableCacheControl(request: RouteRequest, { streamId }: PageMetadata): string {
  if (!namesIncarnation(request, streamId)) return 'private, no-cache';
  const { principal, components } = request;
  const seconds = Math.floor(remainingMs(principal, components.clock.nowMs()) / 1_000);
  return `private, max-age=${Math.min(seconds, YEAR_SECONDS)}, immutable`;
}

/** Otherwise the same request can later mean another stream of that name (SPEC LR27). */
function namesIncarnation(request: RouteRequest, streamId: string): boolean {
  const { searchParams } = new URL(request.raw.url);
  const source = requestCursor(searchParams.get('from'))?.source ?? requestSource(request);
  return searchParams.get('if_stream_id') === streamId || source?.streamId === streamId;
}
