/** Stores all policies as one document, with optimistic locking. Failures are StoreErrors. */

import type { Policy } from '../core/policies/policy.ts';
import { withPolicyKeys } from '../core/policies/policy-keys.ts';
import {
  arrayOf,
  decodeJson,
  isNumber,
  isText,
  oneOf,
  optional,
  shape,
} from '../core/stored-json.ts';
import { isFields } from '../wire/fields.ts';
import { decoded } from './store-error.ts';

/** Stored as JSON under these field names. */
export interface PolicyDocument {
  readonly policies: readonly Policy[];
  /** Present until every resource is known to match the policies. */
  readonly rollout?: Rollout;
}

/** The progress of a pass over all resources (PROTOCOL R25). */
export interface Rollout {
  readonly list: 'streams' | 'exchanges';
  /** The last name that is done. */
  readonly after: string;
  readonly checked: number;
  readonly changed: number;
  /** Set on the second pass, which starts at this time. */
  readonly verify_at?: number;
}

export interface StoredPolicies extends PolicyDocument {
  /** 0 before the first save. */
  readonly revision: number;
}

export const NO_POLICIES: StoredPolicies = { policies: [], revision: 0 };

const isPolicyDocument = shape<PolicyDocument>({
  policies: arrayOf(
    shape<Policy>({
      kind: isText,
      name: isText,
      pattern: isText,
      apply_to: isText,
      priority: isNumber,
      definition: isFields,
    }),
  ),
  rollout: optional(
    shape<Rollout>({
      list: oneOf(['streams', 'exchanges']),
      after: isText,
      checked: isNumber,
      changed: isNumber,
      verify_at: optional(isNumber),
    }),
  ),
});

/** Releases up to 0.12.0 stored a policy's keys as they were written. */
export function decodePolicies(stored: unknown): PolicyDocument {
  const document = decoded('the document of policies', () => decodeJson(stored, isPolicyDocument));
  const policies = document.policies.map((one) => ({
    ...one,
    definition: withPolicyKeys(one.definition),
  }));
  return { ...document, policies };
}

export interface Policies {
  load(): Promise<StoredPolicies>;
  /** Returns false, changing nothing, if the revision is not `expected`. */
  save(document: PolicyDocument, expected: number): Promise<boolean>;
}
