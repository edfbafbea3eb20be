/** Turns the claims of a correctly signed token into a principal (SPEC A1, A2). */

import type { TokenPrincipal } from './permission.ts';
import { resolveScopes } from './permission.ts';
export interface TokenPolicy {
  readonly algorithms: readonly string[];
  readonly issuer: string;
  /** A token must name at least one. */
  readonly audiences: readonly string[];
  readonly audienceClaim: string;
  /** Applies to `nbf` and `iat`. A token never outlives its `exp`. */
  readonly clockToleranceMs: number;
  readonly resourceServerId: string | undefined;
  readonly scopePrefix: string;
  readonly additionalScopesKeys: readonly string[];
  readonly vhost: string;
}

type Claims = Readonly<Record<string, unknown>>;

export const TOKEN_EXPIRED = 'the token has expired; get a new one';

export function principalOf(
  claims: Claims,
  policy: TokenPolicy,
  nowMs: number,
): TokenPrincipal | { readonly kind: 'reject'; readonly reason: string } {
  const reason = claimsError(claims, policy, nowMs);
  if (reason !== undefined) return { kind: 'reject', reason };
  const [subject = ''] = strings([claims['sub'], claims['client_id'], claims['azp']]);
  return {
    kind: 'token',
    subject,
    expiresMs: Number(claims['exp']) * 1_000,
    ...resolveScopes(scopesOf(claims, policy), policy.vhost),
  };
}

export function isSameIssuer(value: unknown, issuer: string): boolean {
  return typeof value === 'string' && value.replace(/\/$/, '') === issuer.replace(/\/$/, '');
}

function claimsError(claims: Claims, policy: TokenPolicy, nowMs: number): string | undefined {
  const { exp, iss } = claims;
  if (typeof exp !== 'number' || !Number.isFinite(exp))
    return 'the token must have a numeric exp claim';
  if (exp * 1_000 <= nowMs) return TOKEN_EXPIRED;
  for (const name of ['nbf', 'iat']) {
    const seconds = claims[name] ?? 0;
    if (typeof seconds !== 'number' || seconds * 1_000 > nowMs + policy.clockToleranceMs) {
      return `the token's ${name} claim must be a time in the past; check the clocks`;
    }
  }
  if (!isSameIssuer(iss, policy.issuer))
    return "the token's iss claim is not the configured issuer";
  if (strings(claims[policy.audienceClaim]).some((one) => policy.audiences.includes(one)))
    return undefined;
  return `the token's ${policy.audienceClaim} claim does not include the configured audience`;
}

function scopesOf(
  claims: Claims,
  { resourceServerId: id, scopePrefix, additionalScopesKeys }: TokenPolicy,
): string[] {
  const roles = fieldOf(fieldOf(claims['resource_access'], id), 'roles');
  const additional = additionalScopesKeys
    .flatMap((key) => claimsAt(claims, key))
    .map((claim) => fieldOf(claim, id) ?? claim);
  // Only strings are lists. An array element may be a free-form role name, which must not smuggle in a scope.
  return [roles, claims['scope'], ...additional]
    .flatMap((source) => (typeof source === 'string' ? source.split(' ') : strings(source)))
    .filter((scope) => scope.startsWith(scopePrefix))
    .map((scope) => scope.slice(scopePrefix.length).replace(SLASHED_TAG, 'tag:$1$2'));
}

/** `tag/NAME` and `tag:NAME` followed by a wildcard, because every Cognito scope contains a slash. */
const SLASHED_TAG = /^tag(?:\/(\w+)|:(\w+)\/\*)$/;

/** A key that is not itself a field is a dotted path, through objects and arrays of objects. */
function claimsAt(value: unknown, key: string): unknown[] {
  if (Array.isArray(value)) return value.flatMap((item) => claimsAt(item, key));
  const own = fieldOf(value, key);
  if (own !== undefined) return [own];
  // A field's own name may contain dots, as a URL does.
  return [...key.matchAll(/\./g)].flatMap(({ index }) =>
    claimsAt(fieldOf(value, key.slice(0, index)), key.slice(index + 1)),
  );
}

/** An empty setting means unset, because a stage passes every setting. */
export function scopePrefixOf(environment: Readonly<Record<string, string | undefined>>): string {
  if (environment['VARVE_NO_SCOPE_PREFIX']?.trim() === 'true') return '';
  const id = environment['VARVE_RESOURCE_SERVER_ID']?.trim();
  return environment['VARVE_SCOPE_PREFIX']?.trim() || (id ? `${id}.` : '');
}

function fieldOf(value: unknown, name: string | undefined): unknown {
  const isObject = typeof value === 'object' && value !== null;
  return isObject && name !== undefined && Object.hasOwn(value, name)
    ? Reflect.get(value, name)
    : undefined;
}

function strings(value: unknown): string[] {
  return [value].flat().filter((item) => typeof item === 'string');
}
