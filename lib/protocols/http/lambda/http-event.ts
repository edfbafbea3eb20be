/**
 * Converts a Lambda event (payload 2.0) to a request. A `Request` would load Node's `fetch`, which costs more than a
 * publish. Function URLs pass the raw path. HTTP APIs decode everything except `%25`, so there a name containing `/`
 * or `?` is ambiguous.
 */
import { isUtf8 } from 'node:buffer';
import { LogError } from '../../../services/shared/log-error.ts';
import type { PlainRequest } from '../body/read-body.ts';
import { NodeHeaders } from '../server/node-request.ts';

export interface HttpEvent {
  readonly rawPath: string;
  readonly rawQueryString: string;
  readonly headers: { readonly [name: string]: string | undefined };
  readonly requestContext: {
    readonly domainName?: string;
    readonly http: { readonly method: string; readonly sourceIp?: string };
    /** Set if the gateway verified an IAM signature. */
    readonly authorizer?: { readonly iam?: { readonly userArn?: string } };
  };
  readonly body?: string;
  readonly isBase64Encoded?: boolean;
}

export interface EventRequest {
  readonly request: PlainRequest;
  /** The path with its dot segments, which `request.url` has resolved. */
  readonly target: string;
}

export interface RequestOptions {
  /** Fallback request id; it also appears in the runtime's logs. */
  readonly requestId: string;
  readonly signal: AbortSignal;
}

const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
const FORBIDDEN_METHOD = /^(?:CONNECT|TRACE|TRACK)$/i;
/** As in a `Request`, which leaves out PATCH. */
const CASELESS_METHOD = /^(?:DELETE|GET|HEAD|OPTIONS|POST|PUT)$/i;
const OUTER_WHITESPACE = /^[\t\n\r ]+|(?<![\t\n\r ])[\t\n\r ]+$/g;

/** Throws TypeError for an invalid request, such as one with a forbidden method. */
export function requestOf(event: HttpEvent, { requestId, signal }: RequestOptions): EventRequest {
  const method = event.requestContext.http.method.replace(CASELESS_METHOD, (name) =>
    name.toUpperCase(),
  );
  if (!TOKEN.test(method) || FORBIDDEN_METHOD.test(method))
    throw new TypeError('the method is invalid');
  const target = escapePath(event.rawPath);
  const query =
    event.rawQueryString === '' ? '' : `?${event.rawQueryString.replaceAll('#', '%23')}`;
  const sent = method === 'GET' || method === 'HEAD' ? undefined : bodyOf(event);
  const headers = headersOf(event, sent);
  if (!headers.has('x-request-id')) headers.set('x-request-id', requestId);
  // Fails on read, which preserves the usual order of errors.
  const bytes = async (): Promise<Uint8Array> => {
    if (sent !== undefined && isChanged(event, sent)) throw alteredBodyError();
    return sent ?? new Uint8Array();
  };
  const request: PlainRequest = {
    method,
    url: new URL(`${originOf(event)}${target}${query}`).href,
    headers: new NodeHeaders([...headers].flat()),
    signal,
    bytes,
    body: sent === undefined ? null : inOnePiece(bytes),
  };
  return { request, target };
}

/** Re-encodes characters that the gateway decoded. It never decodes `%25`. */
function escapePath(path: string): string {
  return path.replace(/[^!-~]+|[?#\\]/gu, (text) => encodeURIComponent(text.toWellFormed()));
}

/** Emulators may send an invalid domain name. */
function originOf({ requestContext, headers }: HttpEvent): string {
  const scheme = headers['x-forwarded-proto'] === 'http' ? 'http' : 'https';
  const origin = `${scheme}://${requestContext.domainName}`;
  return URL.canParse(origin) ? origin : `${scheme}://localhost`;
}

function bodyOf({ body, isBase64Encoded }: HttpEvent): Buffer<ArrayBuffer> | undefined {
  return body === undefined ? undefined : Buffer.from(body, isBase64Encoded ? 'base64' : 'utf8');
}

/** The gateway decodes some content types as text, which corrupts binary and compressed bodies. */
function isChanged({ headers, isBase64Encoded }: HttpEvent, body: Buffer): boolean {
  if (isBase64Encoded) return false;
  const length = headers['content-length'];
  const isCoded = (headers['content-encoding'] ?? 'identity') !== 'identity';
  return isCoded || (length !== undefined && Number(length) !== body.length);
}

async function* inOnePiece(bytes: () => Promise<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield await bytes();
}

function alteredBodyError(): LogError {
  return new LogError(
    'the gateway decoded the body as text and altered it; send UTF-8 without Content-Encoding, or use application/octet-stream',
    { code: 'unsupported_media_type', details: { field: 'Content-Type' } },
  );
}

/** Trims and validates as `Headers` does. */
function headersOf(event: HttpEvent, body: Buffer | undefined): Map<string, string> {
  const headers = new Map<string, string>();
  for (const [name, sent] of Object.entries(event.headers)) {
    if (sent === undefined) continue;
    const value = sentBytes(sent).replace(OUTER_WHITESPACE, '');
    if (!TOKEN.test(name) || /[\0\n\r]/.test(value)) throw new TypeError('a header is invalid');
    headers.set(name.toLowerCase(), value);
  }
  // The original length may include framing that the gateway removed.
  if (headers.has('content-length')) headers.set('content-length', String(body?.length ?? 0));
  return headers;
}

/** Converts the gateway's decoded text to Node's form, one character per byte. */
function sentBytes(value: string): string {
  if (!/[^\0-\x7f]/.test(value)) return value;
  const isBytes = !/[^\0-\xff]/.test(value) && isUtf8(Buffer.from(value, 'latin1'));
  return isBytes ? value : Buffer.from(value, 'utf8').toString('latin1');
}
