/**
 * Converts a Lambda event (payload 2.0) to a `Request`. Function URLs pass the raw path. HTTP APIs decode
 * everything except `%25`, so there a name containing `/` or `?` is ambiguous.
 */
import { isUtf8 } from 'node:buffer';
import { LogError } from '../../services/shared/log-error.ts';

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
  readonly request: Request;
  /** The path with its dot segments, which `Request` resolves. */
  readonly target: string;
}

export interface RequestOptions {
  /** Fallback request id; it also appears in the runtime's logs. */
  readonly requestId: string;
  readonly signal: AbortSignal;
}

/** Throws TypeError for an invalid request, such as one with a forbidden method. */
export function requestOf(event: HttpEvent, { requestId, signal }: RequestOptions): EventRequest {
  const { method } = event.requestContext.http;
  const target = escapePath(event.rawPath);
  const query =
    event.rawQueryString === '' ? '' : `?${event.rawQueryString.replaceAll('#', '%23')}`;
  const sent = method === 'GET' || method === 'HEAD' ? undefined : bodyOf(event);
  const headers = headersOf(event, sent);
  if (!headers.has('x-request-id')) headers.set('x-request-id', requestId);
  const body = sent !== undefined && isChanged(event, sent) ? failingBody() : sent;
  const request = new Request(`${originOf(event)}${target}${query}`, {
    method,
    headers,
    signal,
    ...(body && { body, duplex: 'half' }),
  });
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

/** Fails on read, which preserves the usual order of errors. */
function failingBody(): ReadableStream<Uint8Array> {
  return new ReadableStream({
    pull(controller) {
      controller.error(
        new LogError(
          'the gateway decoded the body as text and altered it; send UTF-8 without Content-Encoding, or use application/octet-stream',
          { code: 'unsupported_media_type', details: { field: 'Content-Type' } },
        ),
      );
    },
  });
}

function headersOf(event: HttpEvent, body: Buffer | undefined): Headers {
  const headers = new Headers();
  for (const [name, value] of Object.entries(event.headers)) {
    if (value !== undefined) headers.set(name, sentBytes(value));
  }
  // The original length may include framing that the gateway removed.
  if (headers.has('content-length')) headers.set('content-length', String(body?.length ?? 0));
  return headers;
}

/** Converts the gateway's decoded text to Node's form, one character per byte. */
function sentBytes(value: string): string {
  const isBytes = !/[^\0-\xff]/.test(value) && isUtf8(Buffer.from(value, 'latin1'));
  return isBytes ? value : Buffer.from(value, 'utf8').toString('latin1');
}
