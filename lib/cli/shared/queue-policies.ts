/** Finds the values that policies give to a queue, as the service does (SPEC Q19). */
import type { Client } from '../../client/connect.ts';
import type { AppliedPolicy } from '../../core/policies/applied-policy.ts';
import type { Policy } from '../../core/policies/policy.ts';
import type { Fields } from '../../core/values/field-table.ts';

/** The values that policies will give a queue with these declared settings. Undefined if that is unknown. */
export type PolicyLookup = (name: string, declared: Fields) => Promise<AppliedPolicy | undefined>;

/** Leaves out operator policies, which have no key about retries. */
async function storedPolicies(client: Client): Promise<Policy[]> {
  const policies = await Array.fromAsync(client.policies());
  return policies.map((policy) => ({ ...policy, kind: 'policy' }));
}

/** Reads the policies once, at the first lookup. `coming` replace the stored ones of their names. */
export function policyLookup(client: Client, coming: readonly Policy[]): PolicyLookup {
  let loading: Promise<PolicyLookup | undefined> | undefined;
  return async (name, declared) => {
    loading ??= loadLookup(client, coming).catch(() => undefined);
    return await (await loading)?.(name, declared);
  };
}

async function loadLookup(client: Client, coming: readonly Policy[]): Promise<PolicyLookup> {
  const stored = await storedPolicies(client);
  if (stored.length + coming.length === 0) return async () => ({});
  // The library for patterns is slow to load.
  const { compilePolicies, isPolicy, queueKind } = await import('../../core/policies/policy.ts');
  const { finish } = await import('../../core/policies/plain-document.ts');
  const kept = stored.filter((policy) => !coming.some(isPolicy(policy)));
  const match = finish(compilePolicies([...kept, ...coming]));
  return async (name, declared) => match(queueKind(declared), name) ?? {};
}
