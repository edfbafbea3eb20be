/**
 * Routes that tell what a change would remove, without making it (SPEC T33, T35). Each has a path of its own and no
 * parameter on the change, so neither an older server nor a proxy that drops the query can take it for the change.
 */

import * as z from 'zod';
import { type Permission, type Principal, permits } from '../../../core/access/permission.ts';
import type { GroupName } from '../../../core/groups/group.ts';
import { isPolicy, type PolicyKind, parsePolicy } from '../../../core/policies/policy.ts';
import { tryParse } from '../../../core/values/field-table.ts';
import type { StreamEntry } from '../../../ports/catalog.ts';
import { checkPauses, checkQueuePauses } from '../../../services/fairness/key-pauses.ts';
import type { GroupChange } from '../../../services/groups/declare-group.ts';
import { withPolicies } from '../../../services/policies/change-policies.ts';
import { checkPreviewedPolicy } from '../../../services/policies/check-shadows.ts';
import {
  estimateRemovals,
  type PlannedChange,
} from '../../../services/removals/estimate-removals.ts';
import {
  loadPartitionEntries,
  loadStreamEntry,
  planGroupChange,
  planPolicyChange,
  planQueueChange,
  planStreamChange,
} from '../../../services/removals/plan-changes.ts';
import { rejectPartition } from '../../../services/streams/change-stream.ts';
import type { ErrorCode } from '../../../wire/error-codes.ts';
import { checkedChange } from '../groups/group-body.ts';
import { groupChangeBody } from '../groups/groups.routes.ts';
import { SETTING_ERRORS, STORE_ERRORS, STREAM_ERRORS, type Tag } from '../openapi/operation.ts';
import { policyBody, policyNotFound } from '../policies/policies.routes.ts';
import { changedQueueSettings, queueChangeBody } from '../queues/queues.routes.ts';
import {
  checkPolicy,
  checkQueue,
  checkStream,
  checkSuperStream,
} from '../shared/check-declared.ts';
import { accepted, type BodyDefinition, EMPTY_BODY } from '../shared/control-body.ts';
import type { PathParams } from '../shared/path-parameters.ts';
import type { RouteRequest } from '../shared/request.ts';
import { defineRoute, json, type Route } from '../shared/route.ts';
import type { Warnings } from '../shared/warnings.ts';
import { streamChangeBody } from '../streams/streams.routes.ts';
import { superStreamChangeBody } from '../super-streams/super-streams.routes.ts';
import { preview, serializeRemovals } from './removal.schemas.ts';

interface PlanContext {
  readonly components: RouteRequest['components'];
  readonly principal: Principal;
  readonly warnings: Warnings;
}

interface Previewed<Body> {
  readonly id: string;
  readonly path: string;
  readonly tag: Tag;
  readonly change: string;
  readonly permission?: Permission;
  readonly errors: readonly ErrorCode[];
  readonly body: BodyDefinition<Body>;
  plan(context: PlanContext, params: PathParams, body: Body): Promise<readonly PlannedChange[]>;
}

const DESCRIPTION =
  'Changes nothing, and estimates the messages that the change would remove. Counts only the resources that the caller may read, unless the caller is an administrator.';
const RESPONSE = json('What the change would remove.', preview);

function previewRoute<Body>({ change, plan, ...route }: Previewed<Body>): Route {
  const example = route.body.described?.content['application/json']?.example;
  return defineRoute({
    permission: 'configure',
    ...route,
    method: 'POST',
    summary: `Preview ${change}`,
    description: `Takes the body of the change. ${DESCRIPTION}`,
    response: RESPONSE,
    ...(example !== undefined && { example: { body: JSON.stringify(example) } }),
    async handle({ components, principal, params, body, request: { warnings } }) {
      const planned = await plan({ components, principal, warnings }, params, body);
      return {
        removals: serializeRemovals(await estimateRemovals(components, principal, planned)),
      };
    },
  });
}

const STREAM_CHANGE_ERRORS = [...STREAM_ERRORS, ...SETTING_ERRORS];
const GROUP_ERRORS = [...STREAM_CHANGE_ERRORS, 'group_not_found', 'invalid_filter'] as const;

function policyPreviews(kind: PolicyKind): readonly Route[] {
  const [id, section, noun, permission] =
    kind === 'policy'
      ? (['Policy', 'policies', 'a policy', 'policymaker'] as const)
      : (['OperatorPolicy', 'operator-policies', 'an operator policy', 'administrator'] as const);
  const shared = { tag: 'Policies', permission } as const;
  return [
    previewRoute({
      ...shared,
      id: `preview${id}`,
      path: `/v1/${section}/:policy/preview`,
      change: `setting ${noun}`,
      errors: [...STORE_ERRORS, 'invalid_name', 'invalid_setting'],
      body: policyBody(kind),
      async plan({ components, principal, warnings }, { policy: name }, body) {
        const { policy } = accepted(tryParse(() => ({ policy: parsePolicy(kind, name, body) })));
        await checkPolicy({ components, principal, warnings }, policy);
        const { after, changes, listed } = await planPolicyChange(components, (stored) =>
          withPolicies(stored, [policy]),
        );
        if (listed === undefined) return changes;
        warnings.addAll(
          await checkPreviewedPolicy(components.clock, principal, { policy, after, listed }),
        );
        return changes;
      },
    }),
    defineRoute({
      ...shared,
      id: `preview${id}Deletion`,
      method: 'POST',
      path: `/v1/${section}/:policy/preview-deletion`,
      summary: `Preview deleting ${noun}`,
      description: `${DESCRIPTION} After a deletion, the next matching policy applies.`,
      query: () =>
        z.strictObject({
          if_exists: z.boolean().optional().describe('Succeeds even if the policy does not exist.'),
        }),
      body: EMPTY_BODY,
      response: RESPONSE,
      errors: [...STORE_ERRORS, 'invalid_name', 'policy_not_found'],
      example: { query: 'if_exists=true' },
      async handle({ components, principal, params: { policy: name }, query }) {
        const { changes } = await planPolicyChange(components, (before) => {
          const deleted = before.find(isPolicy({ kind, name }));
          if (deleted === undefined && !query.if_exists) throw policyNotFound(name);
          return before.filter((one) => one !== deleted);
        });
        return {
          removals: serializeRemovals(await estimateRemovals(components, principal, changes)),
        };
      },
    }),
  ];
}

interface PreviewedGroup {
  /** The stream or super stream. */
  readonly source: string;
  readonly streams: readonly StreamEntry[];
  readonly group: GroupName;
  readonly change: GroupChange['change'];
}

async function planCheckedChange(
  { components, principal, warnings }: PlanContext,
  { source, streams, group, change }: PreviewedGroup,
): Promise<readonly PlannedChange[]> {
  const planned = await planGroupChange(components, streams, {
    name: group,
    change: checkedChange(warnings, change),
  });
  const showsCounts = permits(principal, 'read', source);
  warnings.addAll(await checkPauses(components, { streams, group, showsCounts, change }));
  return planned;
}

export const previewRoutes: readonly Route[] = [
  previewRoute({
    id: 'previewStreamChange',
    path: '/v1/streams/:stream/preview',
    tag: 'Streams',
    change: 'an update of a stream',
    errors: [...STREAM_CHANGE_ERRORS, 'forbidden'],
    body: streamChangeBody,
    async plan({ components, warnings }, { stream }, change) {
      const entry = await loadStreamEntry(components, stream);
      rejectPartition(entry, 'changed');
      await checkStream({ components, warnings }, stream, change.settings);
      return [planStreamChange(entry, change)];
    },
  }),
  previewRoute({
    id: 'previewSuperStreamChange',
    path: '/v1/super-streams/:super_stream/preview',
    tag: 'Super streams',
    change: 'an update of a super stream',
    errors: [...STREAM_CHANGE_ERRORS, 'super_stream_not_found'],
    body: superStreamChangeBody,
    async plan({ components, warnings }, { super_stream: name }, change) {
      const entries = await loadPartitionEntries(components, name);
      await checkSuperStream({ components, warnings }, name, change.settings);
      return entries.map((entry) => planStreamChange(entry, change));
    },
  }),
  previewRoute({
    id: 'previewQueueChange',
    path: '/v1/queues/:queue/preview',
    tag: 'Queues',
    change: 'an update of a queue',
    errors: [...STORE_ERRORS, ...SETTING_ERRORS, 'invalid_name', 'queue_not_found'],
    body: queueChangeBody,
    async plan({ components, principal, warnings }, { queue: name }, body) {
      const planned = await planQueueChange(components, name, (declared) =>
        changedQueueSettings(declared, body),
      );
      const { entry, stages } = planned;
      const definition = stages[0]?.queue;
      if (definition === undefined) return [planned];
      await checkQueue({ components, warnings }, name, definition.declared);
      const showsCounts = permits(principal, 'read', name);
      warnings.addAll(
        await checkQueuePauses(components, entry, { declared: definition.declared, showsCounts }),
      );
      return [planned];
    },
  }),
  previewRoute({
    id: 'previewGroupChange',
    path: '/v1/streams/:stream/groups/:group/preview',
    tag: 'Groups',
    change: 'an update of a group',
    errors: GROUP_ERRORS,
    body: groupChangeBody,
    async plan(context, { stream, group }, change) {
      const streams = [await loadStreamEntry(context.components, stream)];
      return await planCheckedChange(context, { source: stream, streams, group, change });
    },
  }),
  previewRoute({
    id: 'previewSuperGroupChange',
    path: '/v1/super-streams/:super_stream/groups/:group/preview',
    tag: 'Groups',
    change: 'an update of a super stream group',
    errors: [...GROUP_ERRORS, 'super_stream_not_found'],
    body: groupChangeBody,
    async plan(context, { super_stream: source, group }, change) {
      const streams = await loadPartitionEntries(context.components, source);
      return await planCheckedChange(context, { source, streams, group, change });
    },
  }),
  ...policyPreviews('policy'),
  ...policyPreviews('operator'),
];
