/**
 * Response builders. All headers are set at construction: adding them in middleware halves throughput (23,000 to
 * 11,000 requests/s).
 */

import { createHash } from 'node:crypto';
import type { PlainRequest } from '../body/read-body.ts';
import type { RequestTiming } from './request-timing.ts';

export type ResponseHeaders = { readonly [name: string]: string };

/** The result of a route, which the Node server or the Lambda runtime sends. */
export interface PlainResponse {
  readonly status: number;
  /** With lower-case names. */
  readonly headers: ResponseHeaders;
  /** Pieces are sent as they are, because joining them costs almost as much as sending them. */
  readonly body?: string | readonly Uint8Array[];
  /** Replaces `body`. */
  readonly live?: LiveBody;
}

/**
 * The bytes of one event. Small events are latin1 strings, which a socket sends without a buffer. A buffer per follower
 * would cause a full garbage collection every few seconds.
 */
export type EventBytes = string | readonly Uint8Array[];

/** The next write must wait for a returned promise. */
export type WriteEvent = (event: EventBytes) => Promise<void> | undefined;

export interface LiveBody {
  readonly closing: AbortSignal;
  /** Resolves when the body is complete. The signal aborts on disconnect or shutdown. */
  run(signal: AbortSignal, write: WriteEvent): Promise<void>;
}

export interface ResponseContext {
  readonly requestId: string;
  /** Undefined for malformed HTTP. */
  readonly timing?: RequestTiming;
  /** CORS and trace headers. */
  readonly extraHeaders: ResponseHeaders;
}

/** Adds the security and caching defaults. Call it last, because it records the elapsed time. */
export function responseHeaders(
  { requestId, timing, extraHeaders }: ResponseContext,
  own: ResponseHeaders = {},
): ResponseHeaders {
  const headers: Record<string, string> = {
    'x-request-id': requestId,
    'x-content-type-options': 'nosniff',
    'cross-origin-resource-policy': 'same-origin',
    'cache-control': 'no-store',
  };
  const serverTiming = timing?.serverTiming();
  if (serverTiming !== undefined) headers['server-timing'] = serverTiming;
  Object.assign(headers, extraHeaders, own);
  const vary = own['vary'] !== undefined && extraHeaders['vary'];
  if (vary) headers['vary'] = `${vary}, ${own['vary']}`;
  return headers;
}

export function emptyResponse(request: ResponseContext, own?: ResponseHeaders): PlainResponse {
  return { status: 204, headers: responseHeaders(request, own) };
}

export interface Entity {
  readonly text: string;
  readonly headers: ResponseHeaders;
}

export function createEntity(text: string, headers: ResponseHeaders): Entity {
  return { text, headers: { etag: `"${sha256(text).slice(0, 22)}"`, ...headers } };
}

export function entityResponse(
  request: ResponseContext & { readonly raw: PlainRequest },
  { text, headers }: Entity,
): PlainResponse {
  const all = responseHeaders(request, headers);
  return matchesEtag(request, headers['etag'] ?? '')
    ? notModifiedResponse(all)
    : okResponse(text, all);
}

export function matchesEtag({ raw }: { readonly raw: PlainRequest }, etag: string): boolean {
  return matches(raw.headers.get('if-none-match'), etag);
}

export function notModifiedResponse({
  'content-type': _,
  ...headers
}: ResponseHeaders): PlainResponse {
  return { status: 304, headers };
}

export function sha256(text: string): string {
  return createHash('sha256').update(text).digest('base64');
}

/** RFC 9110: a list of tags, each perhaps marked as weak, or `*`. */
function matches(header: string | null, etag: string): boolean {
  const tags = (header ?? '').split(',').map((tag) => tag.trim().replace(/^W\//, ''));
  return tags.includes(etag) || tags.includes('*');
}

export function okResponse(body: string | Uint8Array, headers: ResponseHeaders): PlainResponse {
  return { status: 200, headers, body: typeof body === 'string' ? body : [body] };
}

export function piecesResponse(
  body: readonly Uint8Array[],
  headers: ResponseHeaders,
): PlainResponse {
  return { status: 200, headers: { ...headers, 'content-length': `${sizeOf(body)}` }, body };
}

export function sizeOf(body: string | readonly Uint8Array[]): number {
  return typeof body === 'string'
    ? Buffer.byteLength(body)
    : body.reduce((sum, { length }) => sum + length, 0);
}

export function piecesOf({ body = [] }: PlainResponse): readonly Uint8Array[] {
  return typeof body === 'string' ? [Buffer.from(body)] : body;
}

export const JSON_HEADERS: ResponseHeaders = { 'content-type': 'application/json' };

/** Valid JSON text to embed unchanged in a response. Parsing it would round its numbers. */
export class RawJson {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** `JSON.stringify` with support for {@link RawJson}. */
export function stringify(value: unknown): string {
  if (value instanceof RawJson) return value.text;
  if (!containsRawJson(value)) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(stringify).join(',')}]`;
  const fields = Object.entries(value)
    .filter(([, field]) => field !== undefined)
    .map(([name, field]) => `${JSON.stringify(name)}:${stringify(field)}`);
  return `{${fields.join(',')}}`;
}

function containsRawJson(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  if (value instanceof RawJson) return true;
  if (Array.isArray(value)) return value.some(containsRawJson);
  for (const name in value) if (containsRawJson(value[name as keyof object])) return true;
  return false;
}
