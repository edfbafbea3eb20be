/** The spelling of a policy's keys in the store and in every response (SPEC POL20). */
import type { Fields } from '../values/field-table.ts';

export function policyKey(setting: string): string {
  return setting.replaceAll('_', '-');
}

export function withPolicyKeys(definition: Fields): Fields {
  return Object.fromEntries(
    Object.entries(definition).map(([key, value]) => [policyKey(key), value]),
  );
}
