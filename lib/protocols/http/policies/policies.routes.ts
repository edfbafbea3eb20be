/** Routes for policies and operator policies (SPEC POL1-POL7). */

import * as z from 'zod';
import { inspectsPolicies } from '../../../core/access/permission.ts';
import {
  isPolicy,
  POLICY_FIELDS,
  POLICY_KEYS,
  POLICY_TARGETS,
  type Policy,
  type PolicyKind,
  parsePolicy,
} from '../../../core/policies/policy.ts';
import { policyKey } from '../../../core/policies/policy-keys.ts';
import { type Fields, tryParse } from '../../../core/values/field-table.ts';
import {
  changePolicies,
  progressOf,
  type RolloutProgress,
  rolloutEndMs,
  withPolicies,
} from '../../../services/policies/change-policies.ts';
import { checkUncoveredDeletions } from '../../../services/policies/check-deletions.ts';
import { checkPolicyStreams } from '../../../services/policies/check-streams.ts';
import { policyFields } from '../../../services/policies/export-definitions.ts';
import { planPolicyChange } from '../../../services/removals/plan-changes.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { STORE_ERRORS } from '../openapi/operation.ts';
import {
  type ChangeRequest,
  changeQuery,
  consentParameter,
  requireConsent,
} from '../removals/consent.ts';
import { lazy } from '../schemas/lazy.ts';
import { requestFields, requestSchema, responseFields } from '../schemas/settings.ts';
import { basisCheck } from '../shared/based-on.ts';
import { checkPolicy } from '../shared/check-declared.ts';
import { accepted, type BodyDefinition, parsedBody } from '../shared/control-body.ts';
import { deleteQuery, listOf, listOptions, listQuery, serializePage } from '../shared/lists.ts';
import {
  cacheableJson,
  defineRoute,
  noContent,
  noContentOrWarnings,
  type Route,
  upserted,
} from '../shared/route.ts';
import { warningList } from '../shared/warnings.ts';

const EXAMPLE = { pattern: '^logs', definition: { 'max-length': 100_000 } };
const TARGET = `(?:${POLICY_TARGETS.join('|')})`;
const APPLY_TO = new RegExp(`^${TARGET}(?:,${TARGET}){0,${POLICY_TARGETS.length - 1}}$`);

const progress = lazy(() =>
  z
    .object({
      complete: z
        .boolean()
        .describe('False while a change is still being applied. Maintenance continues it.'),
      checked: z
        .int()
        .describe(
          'Resources compared with the policies by the latest change, reported for a few minutes.',
        ),
      changed: z
        .int()
        .describe(
          'Those whose settings changed. Can be too low after a crash, or if several instances share the work.',
        ),
    })
    .describe('The progress of the latest change to any policy.'),
);

export const policy = lazy(() =>
  z.object({
    name: z.string(),
    ...responseFields(POLICY_FIELDS, {
      pattern: z.string(),
      apply_to: z.string(),
      definition: z.record(z.string(), z.unknown()),
    }),
  }),
);
const policyWithProgress = lazy(() =>
  policy()
    .extend({ rollout: progress(), warnings: warningList() })
    .meta({ id: 'Policy', description: 'Settings for all resources whose name matches.' }),
);
const onlyWarnings = lazy(() =>
  z
    .object({ warnings: warningList() })
    .meta({ id: 'PolicyDeletion', description: 'The warnings about a deleted policy.' }),
);
const policyList = lazy(() =>
  listOf(policy())
    .extend({ rollout: progress() })
    .meta({ id: 'PolicyList', description: 'A page of policies.' }),
);

function declaration(kind: PolicyKind) {
  return lazy(() => {
    const keys = Object.entries(POLICY_KEYS[kind]).flatMap(([name, field]) => {
      const schema = (field.type.shape.kind === 'custom' ? z.string() : requestSchema(field))
        .nullish()
        .describe(field.description);
      return [[policyKey(name), schema]] as const;
    });
    return z.strictObject({
      ...requestFields(POLICY_FIELDS, {
        definition: z.unknown(),
        apply_to: z.string().regex(APPLY_TO).nullish(),
      }),
      pattern: requestSchema(POLICY_FIELDS.pattern).describe(POLICY_FIELDS.pattern.description),
      definition: z
        .strictObject(Object.fromEntries(keys))
        .describe(POLICY_FIELDS.definition.description),
    });
  });
}

export function policyBody(kind: PolicyKind): BodyDefinition<Fields> {
  return parsedBody(declaration(kind), { example: EXAMPLE }, (body) => body?.fields ?? {});
}

const VARIANTS = [
  {
    kind: 'policy',
    path: '/v1/policies',
    id: '',
    noun: 'a policy',
    plural: 'policies',
    permission: 'policymaker',
  },
  {
    kind: 'operator',
    path: '/v1/operator-policies',
    id: 'Operator',
    noun: 'an operator policy',
    plural: 'operator policies',
    permission: 'administrator',
  },
] as const;

type Variant = (typeof VARIANTS)[number];

export const policyRoutes: readonly Route[] = VARIANTS.flatMap((variant) =>
  [listRoute, setRoute, getRoute, deleteRoute].map((route) => route(variant)),
);

function listRoute({ kind, path, id, plural, permission }: Variant): Route {
  return defineRoute({
    id: `list${id}Policies`,
    method: 'GET',
    path,
    permission,
    alsoAdmits: inspectsPolicies,
    tag: 'Policies',
    summary: `List ${plural}`,
    description: 'Also reports the progress of the latest change.',
    query: listQuery,
    response: cacheableJson('A page of policies.', policyList),
    errors: STORE_ERRORS,
    example: { query: 'limit=10' },
    async handle({ components, query }) {
      const { prefix, startAfter, limit } = listOptions(query);
      const stored = await components.policies.load();
      const items = stored.policies.filter(
        (one) =>
          one.kind === kind &&
          one.name.startsWith(prefix) &&
          Buffer.from(one.name).compare(Buffer.from(startAfter)) > 0,
      );
      return {
        ...serializePage(
          { items: items.slice(0, limit), hasMore: items.length > limit },
          policyFields,
        ),
        rollout: progressOf(stored),
      };
    },
  });
}

/** The time of the count is taken from that of the rollout. */
async function changeWithConsent(
  request: ChangeRequest,
  change: (before: readonly Policy[]) => readonly Policy[],
): Promise<{ readonly before: readonly Policy[]; readonly progress: RolloutProgress }> {
  const { components } = request;
  const endMs = rolloutEndMs(components);
  await requireConsent(request, async () => (await planPolicyChange(components, change)).changes);
  return await changePolicies(components, change, endMs);
}

function setRoute({ kind, path, id, noun, permission }: Variant): Route {
  return defineRoute({
    id: `set${id}Policy`,
    method: 'PUT',
    path: `${path}/:policy`,
    permission,
    tag: 'Policies',
    summary: `Create or replace ${noun}`,
    description:
      'Applies it to all matching resources. If that takes over 20 seconds, `rollout.complete` is false and maintenance continues.',
    query: changeQuery,
    body: policyBody(kind),
    response: upserted('policy', policyWithProgress),
    errors: [
      ...STORE_ERRORS,
      'invalid_name',
      'invalid_setting',
      'settings_mismatch',
      'would_remove',
    ],
    example: { body: JSON.stringify(EXAMPLE) },
    async handle({ principal, components, params, query, body, request }) {
      const { policy } = accepted(
        tryParse(() => ({ policy: parsePolicy(kind, params.policy, body) })),
      );
      await checkPolicy(request, policy);
      const check = basisCheck({ query, principal }, (one: Policy | undefined) =>
        one ? { ...policyFields(one), name: undefined } : {},
      );
      const { before, progress: rollout } = await changeWithConsent(
        { components, principal, query },
        (existing) => {
          check(existing.find(isPolicy(policy)), policy);
          return withPolicies(existing, [policy]);
        },
      );
      request.warnings.checkRollout(policy, rollout);
      const after = withPolicies(before, [policy]);
      request.warnings.addAll([await checkUncoveredDeletions(components, before, after)]);
      request.warnings.addAll(
        await checkPolicyStreams(components, principal, { before, after, policy }),
      );
      return {
        created: !before.some(isPolicy(policy)),
        value: { ...policyFields(policy), rollout },
      };
    },
  });
}

function getRoute({ kind, path, id, noun, permission }: Variant): Route {
  return defineRoute({
    id: `get${id}Policy`,
    method: 'GET',
    path: `${path}/:policy`,
    permission,
    alsoAdmits: inspectsPolicies,
    tag: 'Policies',
    summary: `Get ${noun}`,
    description: 'The keys of its definition have hyphens, however they were written.',
    response: cacheableJson('The policy.', policyWithProgress),
    errors: [...STORE_ERRORS, 'invalid_name', 'policy_not_found'],
    async handle({ components, params: { policy: name } }) {
      const stored = await components.policies.load();
      const found = stored.policies.find(isPolicy({ kind, name }));
      if (found === undefined) throw policyNotFound(name);
      return { ...policyFields(found), rollout: progressOf(stored) };
    },
  });
}

function deleteRoute({ kind, path, id, noun, permission }: Variant): Route {
  const gone = 'The policy no longer exists.';
  return defineRoute({
    id: `delete${id}Policy`,
    method: 'DELETE',
    path: `${path}/:policy`,
    permission,
    tag: 'Policies',
    summary: `Delete ${noun}`,
    description: 'Its resources get the next matching policy, or return to their own settings.',
    query: () => deleteQuery().extend(consentParameter()),
    response: kind === 'policy' ? noContentOrWarnings(gone, onlyWarnings) : noContent(gone),
    errors: [...STORE_ERRORS, 'invalid_name', 'policy_not_found', 'would_remove'],
    example: { query: 'if_exists=true' },
    async handle({ principal, components, params: { policy: name }, query, request }) {
      const remains = (one: Policy): boolean => !isPolicy({ kind, name })(one);
      const { before } = await changeWithConsent({ components, principal, query }, (existing) => {
        const after = existing.filter(remains);
        if (after.length === existing.length && !query.if_exists) throw policyNotFound(name);
        return after;
      });
      const after = before.filter(remains);
      request.warnings.addAll([await checkUncoveredDeletions(components, before, after)]);
    },
  });
}

export function policyNotFound(name: string): LogError {
  return new LogError(`policy ${JSON.stringify(name)} does not exist`, {
    hint: 'create it with PUT',
    code: 'policy_not_found',
  });
}
