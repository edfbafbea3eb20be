/** What a caller's scopes allow, so that the console offers nothing that the service would refuse (SPEC MO7). */
import {
  ANYONE,
  type Grant,
  grantsOf,
  inspectsPolicies,
  type Principal,
  permits,
  permitsByKey,
  permitsEveryName,
  type ResourceGrant,
  resolveScopes,
} from '../core/access/permission.ts';

export interface Permits {
  /** Without a name, whether the grant applies to any. */
  may(grant: Exclude<Grant, 'view'>, name?: string): boolean;
  /** Includes a scope for only some routing keys. */
  mayRoute(grant: 'read' | 'write', exchange: string): boolean;
  maySeePolicies(isOperator: boolean): boolean;
  /** How many names the caller's lists can show. */
  readonly sight: 'all' | 'some' | 'none';
  /** A name that the grant applies to, with `word` for each wildcard. Undefined if there is none. */
  sampleName(grant: ResourceGrant, word: string): string | undefined;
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
    sight: sightOf(principal),
    sampleName: (grant, word) =>
      permits(principal, grant, word) || principal.kind !== 'token'
        ? word
        : principal.rights[grant][0]?.join(word),
  };
}

function sightOf(principal: Principal): Permits['sight'] {
  if (permitsEveryName(principal, 'inspect')) return 'all';
  const { read = [], inspect = [] } = principal.kind === 'token' ? principal.rights : {};
  return read.length + inspect.length > 0 ? 'some' : 'none';
}
