/** The request context that handlers receive, and the checks that apply to every path. */

import type { Principal } from '../../../core/access/permission.ts';
import { WRONG_TEMPLATE } from '../../../core/emulator-url.ts';
import type { Telemetry } from '../../../ports/telemetry.ts';
import type { Access } from '../../../services/access/authenticator.ts';
import type { RateLimiter } from '../../../services/access/rate-limiter.ts';
import type { Components } from '../../../services/components.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import type { TraceContext } from '../../../wire/trace-context.ts';
import type { BodySource, RequestHeaders } from '../body/read-body.ts';
import type { HttpMetrics } from '../system/http-metrics.ts';
import type { BodyBudget } from './body-budget.ts';
import type { CrossOrigin } from './cross-origin.ts';
import type { RequestTiming } from './request-timing.ts';
import type { ResponseContext } from './response.ts';
import type { AllTurns } from './turns.ts';
import type { UnsentResponses } from './unsent-responses.ts';
import type { Warnings } from './warnings.ts';

/** The limits of a gateway in front of the service, such as a Function URL. */
export interface Ingress {
  /** The gateway authenticated the caller, so any host and origin is allowed (SPEC A6). */
  readonly authenticated: boolean;
  /** The IAM identity that signed the request. */
  readonly callerArn?: string | undefined;
  /** Set if the gateway's caller has scopes. It replaces any credentials in the request (SPEC A17). */
  readonly identify?: (() => Promise<Principal>) | undefined;
  /** Caps long polls (SPEC LR1). */
  readonly waitMsMax: number;
  /** Caps live reads (SPEC LR3). */
  readonly followMsMax: number;
  /** Ends a live body early, after its current event, because the reader is too slow (SPEC LR9). */
  readonly stalled?: AbortSignal;
  /** Set if the gateway buffers responses (SPEC LR4). */
  readonly responseBytesMax?: number;
}
export interface HttpOptions {
  readonly components: Components;
  readonly telemetry: Telemetry;
  readonly bodies: BodyBudget;
  readonly metrics: HttpMetrics;
  readonly about: About;
  /** The management API accepts it in addition to `/`. */
  readonly vhost?: string | undefined;
  /** Serves any host and origin (SPEC A6). */
  readonly insecure: boolean;
  readonly crossOrigin: CrossOrigin;
  /** If set, requests need credentials. Any host is served, and with a token any origin. */
  readonly access?: Access | undefined;
  readonly rateLimiter?: RateLimiter | undefined;
  readonly unsent: UnsentResponses;
  readonly turns: AllTurns;
  /** Aborts long polls and live reads at shutdown. */
  readonly closing: AbortSignal;
}

export interface About {
  readonly version: string;
  readonly store: 'embedded' | 'aws';
  readonly startedMs: number;
}

export interface RouteRequest extends Required<HttpOptions>, ResponseContext, BodySource {
  readonly principal: Principal;
  /** The peer's IP address, if known. */
  readonly address: string | undefined;
  /** Such as `1.1`, for a direct connection. */
  readonly httpVersion?: string | undefined;
  /** The raw path with its dot segments, if known. */
  readonly target: string | undefined;
  /** Undefined for a direct connection. */
  readonly ingress: Ingress | undefined;
  readonly timing: RequestTiming;
  readonly trace: TraceContext | undefined;
  /** `defineRoute` adds them to a JSON response. */
  readonly warnings: Warnings;
  /** What a handler adds to the request's audit line, such as the resources that the path does not name. */
  readonly audited: Record<string, string | number | boolean | readonly object[]>;
  /** Path parameters, decoded. */
  param(name: string): string;
}

/** Proxies commonly reject longer URLs. */
export const URL_BYTES_MAX = 16 * 1024;

/** Uses the client's id if it is safe in a header and a log line. */
export function requestIdFrom(header: string | null, { components }: HttpOptions): string {
  return header !== null && /^[!-~]{1,128}$/.test(header) ? header : components.random.hex128();
}

export function checkRequest({
  raw,
  target,
  insecure,
  crossOrigin,
  ingress,
  httpVersion,
}: Pick<
  RouteRequest,
  'raw' | 'target' | 'insecure' | 'crossOrigin' | 'ingress' | 'httpVersion'
>): void {
  if (!insecure) {
    if (ingress) rejectForeignHost(raw.headers, STAGE_HOST_REMEDY);
    rejectForeign(raw.headers, crossOrigin, raw.url.startsWith('https:') ? 'https' : 'http');
    if (httpVersion === '1.0') rejectUnmarkedProxy(raw.url);
  }
  if (target !== undefined && DOT_SEGMENT.test(target)) throw dotSegmentError();
  if (raw.url.length > URL_BYTES_MAX) {
    throw new LogError(`the URL has ${raw.url.length} bytes; the limit is ${URL_BYTES_MAX}`, {
      code: 'uri_too_long',
      details: { limit: URL_BYTES_MAX, actual: raw.url.length },
    });
  }
  if (raw.url.includes('%')) rejectMalformedPath(raw.url);
}

/** A `.` or `..` segment, encoded or not. Resolving it would address another resource. */
const DOT_SEGMENT = /^[^?#]*\/(?:\.|%2e){1,2}(?:[/?#]|$)/i;

function dotSegmentError(): LogError {
  return new LogError('"." and ".." are not valid names; choose another', {
    code: 'invalid_name',
    details: { field: 'path' },
  });
}

function rejectMalformedPath(url: string): void {
  const path = url.split('?', 1)[0] ?? '';
  try {
    decodeURIComponent(path);
  } catch (cause) {
    const message = 'the path is not percent-encoded UTF-8';
    throw new LogError(message, { code: 'invalid_request', details: { field: 'path' }, cause });
  }
}

/** A stage has no flags, and on AWS its gateway has authenticated the caller. */
const STAGE_HOST_REMEDY = `this stage expects IAM to check its callers. If it runs on an emulator, ${WRONG_TEMPLATE}`;

const LOOPBACK_HOST = /^(?:localhost|127\.0\.0\.1|\[::1\])(?::[0-9]{1,5})?$/i;

/** Keeps web pages away from an unauthenticated server: they cannot forge `Host` or `Origin` (SPEC A6). */
export function rejectForeign(
  headers: RequestHeaders,
  crossOrigin: CrossOrigin,
  scheme = 'http',
): void {
  rejectForeignHost(headers, 'start with --insecure to allow other hosts');
  rejectForwarded(headers);
  const host = headers.get('host');
  const origin = headers.get('origin');
  if (origin === null || isLoopbackOrigin(origin, host, scheme) || crossOrigin.admits(origin))
    return;
  throw foreign('Origin', origin, 'start with --cors-origin to allow this origin');
}

/** With an optional port, as proxies write it. */
const LOOPBACK_ADDRESS =
  /^\[?(?:::1|(?:::ffff:)?127(?:\.[0-9]{1,3}){3})(?:\]|\]:[0-9]+|(?<!::1):[0-9]+)?$/i;

const PROXY_REMEDY = 'behind a proxy, start with --users or VARVE_JWT_ISSUER';

/** A proxy on this machine connects from loopback, and may rewrite `Host`. */
function rejectForwarded(headers: RequestHeaders): void {
  const forwarded = (headers.get('forwarded') ?? '').matchAll(/\bfor="?([^";,]*)/gi);
  const clients = {
    Forwarded: Array.from(forwarded, ([, client = '']) => client),
    'X-Forwarded-For': headers.get('x-forwarded-for')?.split(',') ?? [],
  };
  for (const [header, addresses] of Object.entries(clients)) {
    const remote = addresses.map((one) => one.trim()).find((one) => !LOOPBACK_ADDRESS.test(one));
    if (remote !== undefined) throw foreign(header, remote, PROXY_REMEDY);
  }
}

/** By default, nginx sends HTTP/1.0, a loopback `Host` and no client address. So do the health checks of some balancers. */
function rejectUnmarkedProxy(url: string): void {
  if (/^\/health\/(?:live|ready)$/.test(new URL(url).pathname)) return;
  const remedy = `a request of this version is taken for a proxy's, so use HTTP/1.1, or ${PROXY_REMEDY}`;
  throw foreign('the protocol', 'HTTP/1.0', remedy);
}

function rejectForeignHost(headers: RequestHeaders, remedy: string): void {
  const host = headers.get('host');
  if (host !== null && !isLoopbackHost(host)) throw foreign('Host', host, remedy);
}

export function isLoopbackHost(host: string): boolean {
  return LOOPBACK_HOST.test(host);
}

/** Same origin only: another port is another site. */
function isLoopbackOrigin(origin: string, host: string | null, scheme: string): boolean {
  return host !== null && origin.toLowerCase() === `${scheme}://${host.toLowerCase()}`;
}

function foreign(header: string, value: string, remedy: string): LogError {
  return new LogError(
    `${header} ${JSON.stringify(value.slice(0, 255))} is not allowed: without authentication only local requests are served; ${remedy}`,
    { code: 'foreign_origin' },
  );
}
