/**
 * The fast path for the most common request: one small raw message without options. It skips `Request`, the
 * router and `Response`, which cost more than the publish. Headers and parameters are allow-listed, so any new
 * one takes the general path.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { ANYONE, permits } from '../../core/access/permission.ts';
import { parseStreamName, type StreamName } from '../../core/log/ids.ts';
import { bodyBatch } from '../../services/publish/batch-builder.ts';
import { publishMessages } from '../../services/publish/publish-messages.ts';
import { bearerToken, clientKey } from '../access/guard.ts';
import { checkUntypedBody, TEXT_TYPE } from '../body/parse-publish.ts';
import { pathTemplate } from '../openapi/parameters.ts';
import { publishRoute } from '../publish/publish.routes.ts';
import { serializePublish } from '../publish/publish.schemas.ts';
import { FREE_BYTES_MAX } from '../shared/body-budget.ts';
import { renderProblem } from '../shared/problem.ts';
import type { HttpOptions } from '../shared/request.ts';
import { isLoopbackHost, requestIdFrom } from '../shared/request.ts';
import { RequestTiming } from '../shared/request-timing.ts';
import type { ResponseContext } from '../shared/response.ts';
import { responseHeaders } from '../shared/response.ts';
import { Warnings } from '../shared/warnings.ts';

/** Names without escapes; `true` is the only value of the only parameter. */
const TARGET = /^\/v1\/streams\/([\w.~-]+)\/messages(\?create=true)?$/;

/** Limits the cache to a few hundred KiB. */
const TARGETS_MAX = 1_024;

/** Maps raw content types to the stored type. */
const CONTENT_TYPES: ReadonlyMap<string, string> = new Map([
  ['', TEXT_TYPE],
  ['application/x-www-form-urlencoded', TEXT_TYPE],
  [TEXT_TYPE, TEXT_TYPE],
  ['text/plain', 'text/plain'],
  // The default of `fetch` for a string.
  ['text/plain;charset=UTF-8', 'text/plain;charset=UTF-8'],
  ['application/octet-stream', 'application/octet-stream'],
]);

/** Headers that do not affect a publish. */
const IGNORED_HEADERS: ReadonlySet<string> = new Set([
  'accept',
  'accept-encoding',
  'accept-language',
  'connection',
  'keep-alive',
  'sec-fetch-mode',
  'user-agent',
]);

interface FastTarget {
  readonly stream: StreamName;
  readonly create: boolean;
}

interface FastPublish extends FastTarget, ResponseContext {
  readonly contentType: string;
  readonly bodyBytes: number;
  readonly timing: RequestTiming;
}

/** Handles the request and returns true, or leaves it untouched. */
export type FastPath = (incoming: IncomingMessage, outgoing: ServerResponse) => boolean;

export function createFastPublish(options: HttpOptions): FastPath {
  const targets = new Map<string, FastTarget>();
  const { inFlight, route } = options.metrics;
  const routeMetrics = route(pathTemplate(publishRoute.path));
  return (incoming, outgoing) => {
    const publish = recognize(incoming, options, targets);
    if (publish === undefined) return false;
    receive(incoming, publish.bodyBytes, (body) => {
      // Counted only now, because an aborted upload gets no response.
      inFlight.add(1);
      void respond(publish, body, options).then(({ status, headers, text }) => {
        outgoing.writeHead(status, headers);
        outgoing.end(text);
        inFlight.add(-1);
        routeMetrics.record('POST', status, publish.timing.headMs());
      });
    });
    return true;
  };
}

function recognize(
  incoming: IncomingMessage,
  options: HttpOptions,
  targets: Map<string, FastTarget>,
): FastPublish | undefined {
  if (incoming.method !== 'POST') return undefined;
  const target = fastTarget(incoming.url ?? '', targets);
  const headers = target && readHeaders(incoming.rawHeaders);
  if (!headers) return undefined;

  const contentType = CONTENT_TYPES.get(headers['content-type'] ?? '');
  const bodyBytes = Number(headers['content-length'] ?? 0);
  const isServed =
    options.insecure ||
    options.access !== undefined ||
    (headers.host !== undefined && isLoopbackHost(headers.host));
  if (contentType === undefined || !isServed || !(bodyBytes <= FREE_BYTES_MAX)) return undefined;
  if (!isAdmitted(target, options, { incoming, headers })) return undefined;
  return {
    stream: target.stream,
    create: target.create,
    contentType,
    bodyBytes,
    requestId: requestIdFrom(headers['x-request-id'] ?? null, options),
    timing: new RequestTiming(options.components.clock),
    // Requests with an Origin take the general path.
    extraHeaders: options.crossOrigin.responseHeaders(null),
  };
}

/** Only ever admits. The general path verifies new tokens, and reports and audits every rejection. */
function isAdmitted(
  { stream, create }: FastTarget,
  { access, rateLimiter }: HttpOptions,
  { incoming, headers }: { readonly incoming: IncomingMessage; readonly headers: FastHeaders },
): boolean {
  const principal = access
    ? access.verifier.cached(bearerToken(headers.authorization) ?? '')
    : ANYONE;
  if (principal === undefined || !permits(principal, 'write', stream)) return false;
  if (create && !permits(principal, 'configure', stream)) return false;
  return rateLimiter?.tryAcquire(clientKey(principal, incoming.socket.remoteAddress)) ?? true;
}

/** Cached, because validating a name is relatively slow. */
function fastTarget(url: string, cache: Map<string, FastTarget>): FastTarget | undefined {
  const before = cache.get(url);
  if (before !== undefined) return before;

  const match = TARGET.exec(url);
  const stream = match && parseStreamName(match[1] ?? '');
  if (stream?.kind !== 'ok') return undefined;
  const target = { stream: stream.name, create: match?.[2] !== undefined };
  if (cache.size >= TARGETS_MAX) cache.clear();
  cache.set(url, target);
  return target;
}

const NO_HEADERS = {
  host: undefined,
  authorization: undefined,
  'content-length': undefined,
  'content-type': undefined,
  'x-request-id': undefined,
};

type FastHeaders = Record<keyof typeof NO_HEADERS, string | undefined>;

/** Undefined if a header is unlisted or repeated. */
function readHeaders(raw: readonly string[]): FastHeaders | undefined {
  const headers: FastHeaders = { ...NO_HEADERS };
  for (let index = 0; index < raw.length; index += 2) {
    const name = raw[index]?.toLowerCase() ?? '';
    if (IGNORED_HEADERS.has(name)) continue;
    if (!isRead(name) || headers[name] !== undefined) return undefined;
    headers[name] = raw[index + 1] ?? '';
  }
  return headers;
}

function isRead(name: string): name is keyof FastHeaders {
  return Object.hasOwn(NO_HEADERS, name);
}

/** Never calls back for an aborted upload. */
function receive(
  incoming: IncomingMessage,
  bodyBytes: number,
  done: (body: Uint8Array) => void,
): void {
  const parts: Buffer[] = [];
  incoming.on('data', (part: Buffer) => parts.push(part));
  incoming.on('end', () => {
    const [only] = parts;
    done(only !== undefined && parts.length === 1 ? only : Buffer.concat(parts, bodyBytes));
  });
}

async function respond(publish: FastPublish, body: Uint8Array, options: HttpOptions) {
  const { stream, create, contentType, requestId, timing, extraHeaders } = publish;
  try {
    const batch = bodyBatch(body, contentType);
    // Skipping leaveStore saves a clock read: the headers are built right after the commit.
    timing.enterStore();
    const published = await publishMessages(options.components, { stream, create, batch });
    const warnings = new Warnings();
    checkUntypedBody(body, contentType, warnings);
    const text = JSON.stringify(Object.assign(serializePublish(published), warnings.fields));
    const own = { 'content-type': 'application/json', 'content-length': sizeOf(text) };
    return { status: 200, headers: responseHeaders(publish, own), text };
  } catch (error) {
    const path = `/v1/streams/${stream}/messages`;
    const { telemetry, metrics } = options;
    const request = { requestId, timing, extraHeaders, telemetry, metrics };
    const { status, headers, text } = renderProblem(error, request, { method: 'POST', path });
    return { status, headers: { ...headers, 'content-length': sizeOf(text) }, text };
  }
}

function sizeOf(text: string): string {
  return String(Buffer.byteLength(text));
}
