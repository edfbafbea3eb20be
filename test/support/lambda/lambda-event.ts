/** Converts requests to Lambda events in payload format 2.0. */
import type { IncomingMessage } from 'node:http';
import type { HttpEvent } from '../../../lib/protocols/http/lambda/http-event.ts';

export interface EventOptions {
  readonly body: Buffer;
  /** How the ingress rewrites the path. */
  rawPath(path: string): string;
  readonly iam: object | undefined;
}

/** Bodies of these types are passed as text, all others as base64. */
const TEXT_TYPE = /^(?:text\/|application\/(?:json|javascript|xml)\b)/i;

export function createEvent(incoming: IncomingMessage, options: EventOptions): HttpEvent {
  const [path = '/', ...query] = (incoming.url ?? '/').split('?');
  const { cookie, ...headers } = incoming.headers;
  const { body, rawPath, iam } = options;
  const isText = TEXT_TYPE.test(headers['content-type'] ?? '');
  return {
    rawPath: rawPath(path),
    rawQueryString: query.join('?'),
    headers: {
      ...Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, text(value)])),
      'x-forwarded-proto': 'http',
    },
    requestContext: {
      domainName: headers.host ?? '',
      http: { method: incoming.method ?? 'GET' },
      ...(iam && { authorizer: { iam } }),
    },
    ...(body.length > 0 && { body: body.toString(isText ? 'utf8' : 'base64') }),
    isBase64Encoded: body.length > 0 && !isText,
  };
}

function text(value: string | readonly string[] | undefined): string {
  return value === undefined ? '' : [value].flat().join(',');
}

/** HTTP APIs decode everything except `%25`, and drop anything that then looks like a query. */
export function decodedPath(path: string): string {
  const decoded = path.split('%25').map(decodedPart).join('%25');
  return decoded.split('?', 1)[0] ?? '';
}

/** AWS's handling of invalid escapes is unknown; this keeps them unchanged. */
function decodedPart(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
