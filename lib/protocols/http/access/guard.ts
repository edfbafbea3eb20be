/** Connects HTTP to the access services: credentials, per-client limits and the audit log (SPEC A1, A10, A11, A12). */

import { Buffer } from 'node:buffer';
import type { Principal } from '../../../core/access/permission.ts';
import { quote } from '../../../core/quote.ts';
import type { Access, Credentials } from '../../../services/access/authenticator.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { type LinkedAbort, linkAbort } from '../../../wire/linked-abort.ts';
import { logFields } from '../shared/problem.ts';
import type { RouteRequest } from '../shared/request.ts';

/** Without users, Basic credentials are ignored: they may be meant for a proxy. */
export function parseCredentials(
  { authenticator }: Access,
  header: string | null | undefined,
  address: string | undefined,
): Credentials | undefined {
  if (!header) return undefined;
  const scheme = header.slice(0, 7).toLowerCase();
  if (scheme === 'bearer ') return { token: header.slice(7).trim() };
  if (!scheme.startsWith('basic ') || !authenticator.users) return undefined;
  const pair = Buffer.from(header.slice(6), 'base64').toString();
  const colon = pair.indexOf(':');
  if (colon < 0) return { name: pair, password: '', address };
  return { name: pair.slice(0, colon), password: pair.slice(colon + 1), address };
}

function credentialsOf({ access, raw, address }: RouteRequest): Credentials | undefined {
  return access && parseCredentials(access, raw.headers.get('authorization'), address);
}

/** Identifies a client for rate limits and the body budget. */
export function clientKey(principal: Principal, address: string | undefined): string {
  return principal.kind === 'token' ? `subject ${principal.subject}` : `address ${address}`;
}

/** Returns the request with its verified principal and that client's share of the body budget. */
export async function authenticate(request: RouteRequest): Promise<RouteRequest> {
  const { access, address, bodies } = request;
  const credentials = credentialsOf(request);
  if (credentials && 'password' in credentials) rejectForeignPage(request);
  const identify = request.ingress?.identify;
  let { principal } = request;
  if (identify) principal = await identify();
  else if (access && credentials)
    principal =
      access.authenticator.cached(credentials) ?? (await access.authenticator.verify(credentials));
  return { ...request, principal, bodies: bodies.forClient(clientKey(principal, address)) };
}

/** A browser resends Basic credentials, even with a request that another site's page makes (SPEC A6). */
function rejectForeignPage({ raw: { headers, url }, crossOrigin }: RouteRequest): void {
  const [origin, site] = [headers.get('origin'), headers.get('sec-fetch-site')];
  if (origin === null && site === null) return;
  // An image or a link sends no Origin, and a proxy may rewrite Host or end TLS.
  const { host, origin: own } = new URL(url);
  const isOwn =
    site === null
      ? origin === own || origin === `https://${host}`
      : site === 'same-origin' || site === 'none';
  if (isOwn || (origin !== null && crossOrigin.lists(origin))) return;
  throw new LogError(
    `${origin === null ? 'another site' : `Origin ${quote(origin)}`} may not send requests with a password; list its origin with --cors-origin`,
    { code: 'foreign_origin' },
  );
}

/** Aborts a long poll on disconnect, at shutdown, or when its credentials stop being valid (SPEC A7). */
export function pollLifetime({ raw, closing, access, principal }: RouteRequest): LinkedAbort {
  const lifetime = linkAbort(raw.signal, closing);
  const cancel = access?.authenticator.watch(principal, () => lifetime.end());
  return {
    signal: lifetime.signal,
    end() {
      cancel?.();
      lifetime.end();
    },
  };
}

export function enforceRateLimit({ rateLimiter, principal, address }: RouteRequest): void {
  if (
    principal.kind === 'anonymous' ||
    !rateLimiter ||
    rateLimiter.tryAcquire(clientKey(principal, address))
  )
    return;
  throw new LogError(
    'this client has exceeded its request rate limit; slow down or send larger batches',
    { code: 'rate_limited', details: { retry_after: 1 } },
  );
}

/** Lets the services name the caller in the record of removals (SPEC A30). */
export function withCaller(request: RouteRequest): RouteRequest {
  if (request.raw.method === 'GET') return request;
  const { components, principal, ingress, address } = request;
  const caller = () => ({
    protocol: 'http',
    subject: principal.kind === 'token' ? principal.subject : null,
    ...(ingress?.callerArn !== undefined && { iam_arn: ingress.callerArn }),
    address,
    ...logFields(request),
  });
  return { ...request, components: { ...components, caller } };
}

interface Outcome {
  readonly operation: string;
  readonly isAdministrative: boolean;
  readonly status: number;
  readonly error?: unknown;
}

/** Omits the query, headers and body, any of which may contain a secret. */
export function auditRequest(
  request: RouteRequest,
  { operation, isAdministrative, status, error }: Outcome,
): void {
  const { access, principal, raw, address } = request;
  // Only the limit on failed logins applies before authentication.
  const isDenied =
    status === 401 || status === 403 || (status === 429 && principal.kind === 'anonymous');
  if (access === undefined || !(isDenied || isAdministrative)) return;
  const login = principal.kind === 'anonymous' ? credentialsOf(request) : undefined;
  const user = login && 'name' in login && access.authenticator.knownName(login.name);
  access.audit(isDenied ? 'access_denied' : 'admin_request', {
    ...logFields(request),
    subject: principal.kind === 'token' ? principal.subject : null,
    ...(user && { user }),
    address,
    operation,
    method: raw.method,
    path: new URL(raw.url).pathname.slice(0, 1024),
    ...request.audited,
    status,
    ...(error instanceof LogError && {
      code: error.code,
      ...(isDenied && { reason: error.message }),
    }),
  });
}
