/** What a caller's scopes allow, so that the console offers nothing that the service would refuse (SPEC MO7). */
import {
  ANYONE,
  type Grant,
  grantsOf,
  inspectsPolicies,
  type Principal,
  permits,
  permitsByKey,
  resolveScopes,
} from '../core/access/permission.ts';

export interface Permits {
  /** Without a name, whether the grant applies to any. */
  may(grant: Exclude<Grant, 'view'>, name?: string): boolean;
  /** Includes a scope for only some routing keys. */
  mayRoute(grant: 'read' | 'write', exchange: string): boolean;
  maySeePolicies(isOperator: boolean): boolean;
}

/** `scopes` are those in effect, from `whoami`. It has none if the service has no authentication. */
export function permitsOf(scopes: readonly string[] | undefined): Permits {
  const inAnyVhost = scopes?.map((scope) => scope.replace(/:[^/]+\//, ':*/'));
  const principal: Principal = inAnyVhost
    ? { kind: 'token', subject: '', expiresMs: 0, ...resolveScopes(inAnyVhost, '/') }
    : ANYONE;
  const may: Permits['may'] = (grant, name) =>
    permits(principal, grant, name) || (name === undefined && grantsOf(principal).includes(grant));
  return {
    may,
    mayRoute: (grant, exchange) =>
      may(grant, exchange) || permitsByKey(principal, grant, { exchange }),
    maySeePolicies: (isOperator) =>
      inspectsPolicies(principal) || may(isOperator ? 'administrator' : 'policymaker'),
  };
}
