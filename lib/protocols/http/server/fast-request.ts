/**
 * Recognizes and admits a publish for the fast path. Headers and parameters are allow-listed, so any new one takes the
 * general path.
 */

import type { IncomingMessage } from 'node:http';
import { ANYONE, type Principal, permits } from '../../../core/access/permission.ts';
import { parseStreamName, type StreamName } from '../../../core/log/ids.ts';
import { REQUEST_BYTES_MAX } from '../../../core/log/limits.ts';
import { MESSAGES_TYPE } from '../../../wire/frame.ts';
import { clientKey, parseCredentials } from '../access/guard.ts';
import { TEXT_TYPE } from '../body/parse-publish.ts';
import { type PublishOptions, publishQuerySchema } from '../body/publish-options.ts';
import { FREE_BYTES_MAX } from '../shared/body-budget.ts';
import { parseQuery } from '../shared/query.ts';
import type { HttpOptions } from '../shared/request.ts';
import { isLoopbackHost, requestIdFrom } from '../shared/request.ts';
import { RequestTiming } from '../shared/request-timing.ts';
import type { ResponseContext } from '../shared/response.ts';

/** Names without escapes, and the parameters that stay the same for all requests of a publisher. */
const TARGET =
  /^\/v1\/streams\/([\w.~-]+)\/messages(?:\?(?:(?:create|publisher|epoch|fencing_token)=[\w.~%+*-]+(?:&|$))+)?$/;

/** Together they limit the cache to about 1 MiB. */
const TARGETS_MAX = 1_024;
const TARGET_CHARS_MAX = 512;

/** Maps raw content types to the stored type. Frames carry their own. */
const CONTENT_TYPES: ReadonlyMap<string, string> = new Map([
  ['', TEXT_TYPE],
  ['application/x-www-form-urlencoded', TEXT_TYPE],
  [TEXT_TYPE, TEXT_TYPE],
  ['text/plain', 'text/plain'],
  // The default of `fetch` for a string.
  ['text/plain;charset=UTF-8', 'text/plain;charset=UTF-8'],
  ['application/octet-stream', 'application/octet-stream'],
  [MESSAGES_TYPE, MESSAGES_TYPE],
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
  readonly options: PublishOptions;
}

export interface FastRequest extends ResponseContext {
  readonly target: FastTarget;
  readonly principal: Principal;
  readonly contentType: string;
  readonly bodyBytes: number;
  /** The header's value, not yet validated. */
  readonly idempotencyKey: string | undefined;
  readonly timing: RequestTiming;
}

/** The result is undefined for a request that must take the general path. */
export function createRecognizer(
  options: HttpOptions,
): (incoming: IncomingMessage) => FastRequest | undefined {
  const targets = new Map<string, FastTarget>();
  return (incoming) => {
    if (incoming.method !== 'POST') return undefined;
    const target = cachedTarget(incoming.url ?? '', targets);
    const headers = target && readHeaders(incoming.rawHeaders);
    if (!headers || !isServed(headers, options)) return undefined;

    const contentType = CONTENT_TYPES.get(headers['content-type'] ?? '');
    const bodyBytes = Number(headers['content-length'] ?? 0);
    if (contentType === undefined || !fits(bodyBytes, contentType)) return undefined;
    const principal = admit(target, options, { incoming, headers });
    if (principal === undefined) return undefined;
    return {
      target,
      principal,
      contentType,
      bodyBytes,
      idempotencyKey: headers['varve-idempotency-key'],
      requestId: requestIdFrom(headers['x-request-id'] ?? null, options),
      timing: new RequestTiming(options.components.clock),
      // Requests with an Origin take the general path.
      extraHeaders: options.crossOrigin.responseHeaders(null),
    };
  };
}

function fits(bodyBytes: number, contentType: string): boolean {
  return bodyBytes <= (contentType === MESSAGES_TYPE ? REQUEST_BYTES_MAX : FREE_BYTES_MAX);
}

function isServed({ host }: FastHeaders, { insecure, access }: HttpOptions): boolean {
  return insecure || access !== undefined || (host !== undefined && isLoopbackHost(host));
}

/** Only ever admits. The general path verifies new credentials, and reports and audits every rejection. */
function admit(
  { stream, create }: FastTarget,
  { access, rateLimiter }: HttpOptions,
  { incoming, headers }: { readonly incoming: IncomingMessage; readonly headers: FastHeaders },
): Principal | undefined {
  const address = access || rateLimiter ? incoming.socket.remoteAddress : undefined;
  const credentials = access && parseCredentials(access, headers.authorization, address);
  const principal = access ? credentials && access.authenticator.cached(credentials) : ANYONE;
  if (principal === undefined || !permits(principal, 'write', stream)) return undefined;
  if (create && !permits(principal, 'configure', stream)) return undefined;
  const hasQuota = rateLimiter?.tryAcquire(clientKey(principal, address));
  return hasQuota === false ? undefined : principal;
}

/** Validating a name and a query is relatively slow. */
function cachedTarget(url: string, cache: Map<string, FastTarget>): FastTarget | undefined {
  const before = cache.get(url);
  if (before !== undefined) return before;

  const target = url.length <= TARGET_CHARS_MAX ? parseTarget(url) : undefined;
  if (target === undefined) return undefined;
  if (cache.size >= TARGETS_MAX) cache.clear();
  cache.set(url, target);
  return target;
}

function parseTarget(url: string): FastTarget | undefined {
  const match = TARGET.exec(url);
  const stream = match && parseStreamName(match[1] ?? '');
  if (stream?.kind !== 'ok') return undefined;
  try {
    const options = parseQuery(url, publishQuerySchema);
    return { stream: stream.name, create: options.create === true, options };
  } catch {
    return undefined;
  }
}

const NO_HEADERS = {
  host: undefined,
  authorization: undefined,
  'content-length': undefined,
  'content-type': undefined,
  'varve-idempotency-key': undefined,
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
