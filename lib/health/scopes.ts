/** What a caller's scopes allow, so that the console offers nothing that the service would refuse (SPEC MO7). */
import { parseScope, type ResourceGrant } from '../core/access/permission.ts';
import { matchesPieces } from '../core/groups/routing-key-globs.ts';

export type Permits = (grant: ResourceGrant, name: string) => boolean;

/** `scopes` are those of `whoami`, which has none if the service has no authentication. */
export function permitsOf(scopes: readonly string[] | undefined): Permits {
  if (scopes === undefined) return () => true;
  return (wanted, name) =>
    scopes.some((text) => {
      const { grant, target, key } = parseScope(text) ?? {};
      return grant === wanted && target && !key && matchesPieces(target.name, name);
    });
}
