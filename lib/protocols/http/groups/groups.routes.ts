/** The routes that manage and inspect the groups of any target (SPEC S1, S6, S10, S12, T17). */

import type * as z from 'zod';
import { type Principal, permits } from '../../../core/access/permission.ts';
import { changeWarnings } from '../../../core/groups/change-warnings.ts';
import type { GroupSettings } from '../../../core/groups/group.ts';
import { retryWindowMs } from '../../../core/groups/group.ts';
import { groupFields } from '../../../core/groups/parse-group.ts';
import { type Placement, placementWarnings } from '../../../core/log/position-warnings.ts';
import { partitionName } from '../../../core/super-streams/super-stream.ts';
import { formatDuration } from '../../../core/values/duration.ts';
import type { StreamEntry } from '../../../ports/catalog.ts';
import type { GroupEntry } from '../../../ports/groups.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import type { Components } from '../../../services/components.ts';
import type {
  ChangedGroup,
  DeclaredGroup,
  DeclareRequest,
  GroupChange,
  GroupDeclaration,
  GroupStart,
} from '../../../services/groups/declare-group.ts';
import type { GroupReference } from '../../../services/groups/load-group.ts';
import { ignoreGone, readGroup } from '../../../services/groups/load-group.ts';
import { redrivePartitions } from '../../../services/groups/redrive-group.ts';
import { retryWaiting } from '../../../services/groups/retry-waiting.ts';
import { planGroupChange } from '../../../services/removals/plan-changes.ts';
import {
  checkGroupFilter,
  isUnmatchable,
  requireMatchable,
} from '../../../services/shared/check-filter.ts';
import { checkOffsets } from '../../../services/shared/check-offsets.ts';
import type { LogError } from '../../../services/shared/log-error.ts';
import { hideSettings } from '../access/hide-settings.ts';
import { SETTING_ERRORS } from '../openapi/operation.ts';
import { changeQuery, requireConsent } from '../removals/consent.ts';
import { basisCheck } from '../shared/based-on.ts';
import type { BodyDefinition } from '../shared/control-body.ts';
import { jsonBody, parsedBody } from '../shared/control-body.ts';
import { deleteQuery, listOptions, listQuery } from '../shared/lists.ts';
import type { PathParams } from '../shared/path-parameters.ts';
import type { RouteRequest } from '../shared/request.ts';
import type { Route } from '../shared/route.ts';
import { cacheableJson, defineRoute, json, noContent, upserted } from '../shared/route.ts';
import type { Warnings } from '../shared/warnings.ts';
import { discarded, errorCounts, redriven, seekSchema } from './claim.schemas.ts';
import { countGroupErrors, errorsQuery } from './error-counts.ts';
import { groupChange, groupDeclaration } from './group.schemas.ts';
import { changeOf, checkedChange, declarationOf, positionOf } from './group-body.ts';
import { serializeGroupSettings } from './group-json.ts';
import type { Action, JsonAction, Target } from './group-target.ts';
import { operationOf, subpath } from './group-target.ts';
import {
  RETRY_DESCRIPTION,
  type RetryBody,
  retryRequestOf,
  retryResult,
  serializeRetried,
} from './retry.schemas.ts';
import type { SelectorFields } from './selection.schemas.ts';
import { type DeadFields, deadRunOf, KEYED_RUN, serializeDeadRun } from './selection.schemas.ts';

export interface GroupTarget<Reference>
  extends Target<Reference, 'list' | 'declare' | 'get' | 'change' | 'delete'> {
  readonly list: JsonAction<PathParams, ListQuery>;
  readonly entry: JsonAction<Reference, GroupEntry>;
  readonly describe: JsonAction<Reference>;
  readonly declare: Action<Reference, DeclareRequest, GroupDeclaration>;
  readonly change: Action<Reference, GroupChange, ChangedGroup>;
  /** The stream, or each partition. */
  readonly streams: Action<Reference, void, readonly StreamEntry[]>;
  readonly remove: Action<Reference, void, boolean>;
  notFound(reference: Reference): LogError;
  /** Absent if a group reads more than one stream. */
  streamOf?(reference: Reference): string;
}

interface SeekInput {
  readonly to: GroupStart;
  readonly onMoved: (placements: readonly Placement[]) => void;
}

export interface DeliveryTarget<Reference, Query extends z.ZodObject>
  extends Target<
    Reference,
    'seek' | 'redrive' | 'retry' | 'discard' | 'errors' | 'deliveries' | 'members'
  > {
  readonly seek: JsonAction<Reference, SeekInput>;
  readonly redriveBody: BodyDefinition<DeadFields>;
  readonly deliveriesQuery: () => Query;
  readonly deliveries: JsonAction<Reference, z.output<Query> & { readonly principal: Principal }>;
  readonly retryBody: BodyDefinition<RetryBody>;
  /** The group itself, or its group in each partition. */
  readonly partitions: Action<Reference, void, readonly GroupReference[]>;
  readonly members: JsonAction<Reference>;
}

const GROUP_SETTING_ERRORS = [...SETTING_ERRORS, 'invalid_filter'] as const;

export const groupChangeBody: BodyDefinition<GroupChange['change']> = parsedBody(
  groupChange,
  { example: { max_attempts: 8 } },
  changeOf,
);

export function groupRoutes<Reference>(target: GroupTarget<Reference>): Route[] {
  const parentErrors = target.errors.filter((code) => code !== 'group_not_found');
  return [
    defineRoute({
      ...operationOf(target, 'list', 'Returns one page, sorted by name.'),
      method: 'GET',
      path: target.path.slice(0, target.path.lastIndexOf('/')),
      permission: 'read',
      query: listQuery,
      response: cacheableJson('A page of groups.', target.list.schema),
      errors: parentErrors,
      handle: async ({ principal, components, params, query }) =>
        hideSettings(principal, await target.list.run(components, params, listOptions(query))),
    }),
    defineRoute({
      ...operationOf(
        target,
        'declare',
        'Creates the group if it is missing. If it exists with different settings, returns 409 `settings_mismatch` with the first difference. Without a body, any existing settings are accepted. `start` applies only at creation.',
      ),
      method: 'PUT',
      path: target.path,
      permission: 'configure',
      body: parsedBody(
        groupDeclaration,
        { optional: true, example: { start: 'next', lease: '1m' } },
        declarationOf,
      ),
      response: upserted('group', target.entry.schema),
      errors: [...parentErrors, ...GROUP_SETTING_ERRORS, 'invalid_offset', 'settings_mismatch'],
      mayBeMissing: true,
      async handle({ principal, components, params, body, request }) {
        if (body.settings) await checkDeclared(request, params, body.settings);
        const reference = target.reference(params);
        const { created, entry, placements, deadLeftBehind } = await target.declare(
          components,
          reference,
          {
            ...body,
            principal,
          },
        );
        request.warnings.addAll(placementWarnings('start', placements));
        checkRetries(request.warnings, entry);
        request.warnings.addAll(await checkGroupFilter(components, entry));
        const value = hideSettings(principal, await target.entry.run(components, reference, entry));
        const start = {
          ...(placements.some(({ clamped, cause }) => clamped && cause === 'creation') && {
            clamped: true,
          }),
          ...(deadLeftBehind !== undefined && { dead_left_behind: deadLeftBehind }),
        };
        return { created, value: Object.assign({}, value, start) };
      },
    }),
    ...existingGroupRoutes(target),
  ];
}

/** A super stream's group is the same in each partition. */
async function checkDeclared(
  { components, warnings }: RouteRequest,
  { stream, super_stream: superStream, group }: PathParams,
  settings: GroupSettings,
): Promise<void> {
  const loadStored = async (): Promise<GroupSettings | undefined> => {
    const reference = { stream: stream ?? partitionName(superStream, 0), group };
    return (await readGroup(components, reference).catch(ignoreGone))?.entry.settings;
  };
  await warnings.checkUpdate(async () => {
    const stored = await loadStored();
    return stored && groupFields(stored);
  });
  if (isUnmatchable(settings)) requireMatchable(settings, await loadStored());
}

function existingGroupRoutes<Reference>(target: GroupTarget<Reference>): Route[] {
  return [
    defineRoute({
      ...operationOf(target, 'get', 'Returns the settings, progress, message counts and members.'),
      method: 'GET',
      path: target.path,
      permission: 'read',
      response: json('The group.', target.describe.schema),
      handle: async ({ principal, components, params }) =>
        hideSettings(principal, await target.describe.run(components, target.reference(params))),
    }),
    defineRoute({
      ...operationOf(
        target,
        'change',
        'Sets the given fields; null restores a default. A new filter or pattern applies to messages that were never delivered, also those that wait behind another, but not to retries or to messages that the group has passed. A lower `max_attempts` applies to pending retries immediately.',
      ),
      method: 'PATCH',
      path: target.path,
      permission: 'configure',
      query: changeQuery,
      body: groupChangeBody,
      response: json('The updated group.', target.entry.schema),
      errors: [...target.errors, ...GROUP_SETTING_ERRORS, 'settings_mismatch', 'would_remove'],
      example: { body: '{"max_attempts":8}' },
      async handle({ principal, components, params, query, body, request }) {
        const check = basisCheck({ query, principal }, serializeGroupSettings);
        const change = (before: GroupSettings): GroupSettings => {
          const after = checkedChange(request.warnings, body)(before);
          check(before, after);
          return after;
        };
        await requireConsent({ components, principal, query }, async () => {
          const streams = await target.streams(components, target.reference(params));
          return await planGroupChange(components, streams, { name: params.group, change });
        });
        const entry = await target.change(components, target.reference(params), {
          principal,
          change,
        });
        checkRetries(request.warnings, entry);
        request.warnings.addAll(await checkGroupFilter(components, entry));
        const showsCounts = permits(principal, 'read', params.stream ?? params.super_stream);
        const nowMs = components.clock.nowMs();
        request.warnings.addAll(changeWarnings(entry.settings, { ...entry, showsCounts, nowMs }));
        const value = await target.entry.run(components, target.reference(params), entry);
        return hideSettings(principal, value);
      },
    }),
    defineRoute({
      ...operationOf(
        target,
        'delete',
        'Deletes the group and its delivery state, including its record of dead messages. The messages stay in the stream.',
      ),
      method: 'DELETE',
      path: target.path,
      permission: 'configure',
      query: deleteQuery,
      response: noContent('The group no longer exists.'),
      example: { query: 'if_exists=true' },
      mayBeMissing: true,
      async handle({ components, params, query }) {
        const removed = await target.remove(components, target.reference(params));
        if (!removed && !query.if_exists) throw target.notFound(target.reference(params));
      },
    }),
  ];
}

export function deliveryRoutes<Reference, Query extends z.ZodObject>(
  target: DeliveryTarget<Reference, Query>,
): Route[] {
  return [
    defineRoute({
      ...operationOf(
        target,
        'seek',
        'Moves the group forwards or backwards. Open claims are lost (409 `claim_lost`). Failed messages from the new position on are delivered as new; earlier ones are unchanged, but are discarded with a warning if they would block a group with stream order or `on_failure: hold`. A position outside the stream moves the group to the nearer end, with a warning that names the offset that undoes it.',
      ),
      method: 'POST',
      path: subpath(target, 'seek'),
      permission: 'configure',
      body: jsonBody(seekSchema, { example: { from: '1h' } }),
      response: json('The new position.', target.seek.schema),
      errors: [...target.errors, 'invalid_offset'],
      example: { body: '{"from":"first"}' },
      async handle({ components, params, body, request }) {
        return await target.seek.run(components, target.reference(params), {
          to: positionOf(body.from, 'from'),
          onMoved: (placements) => request.warnings.addAll(placementWarnings('from', placements)),
        });
      },
    }),
    ...deadMessageRoutes(target),
    defineRoute({
      ...operationOf(target, 'retry', RETRY_DESCRIPTION),
      method: 'POST',
      path: subpath(target, 'retry'),
      permission: 'configure',
      body: target.retryBody,
      response: json('The progress of the retry.', retryResult),
      async handle({ principal, components, params, body }) {
        const retry = retryRequestOf(body, principal, params.stream ?? params.super_stream);
        const groups = await target.partitions(components, target.reference(params));
        await checkSelected(components, groups, body);
        return serializeRetried(await retryWaiting(components, groups, retry), body);
      },
    }),
    defineRoute({
      ...operationOf(target, 'deliveries', 'Lists in-flight, waiting and dead messages.'),
      method: 'GET',
      path: subpath(target, 'deliveries'),
      permission: 'read',
      query: target.deliveriesQuery,
      response: json('A page of deliveries.', target.deliveries.schema),
      example: { query: 'status=dead' },
      handle: ({ principal, components, params, query }) =>
        target.deliveries.run(components, target.reference(params), { ...query, principal }),
    }),
    defineRoute({
      ...operationOf(target, 'members', 'A member is listed for one lease after its last request.'),
      method: 'GET',
      path: subpath(target, 'members'),
      permission: 'read',
      response: json('All current members.', target.members.schema),
      handle: ({ components, params }) => target.members.run(components, target.reference(params)),
    }),
  ];
}

function deadMessageRoutes<Reference, Query extends z.ZodObject>(
  target: DeliveryTarget<Reference, Query>,
): Route[] {
  return [
    defineRoute({
      ...operationOf(
        target,
        'errors',
        `Pass an \`error_type\` or a \`key\` to \`redrive\`, \`discard\` or \`retry\` to select its messages. ${KEYED_RUN}`,
      ),
      method: 'GET',
      path: subpath(target, 'errors'),
      permission: 'read',
      query: errorsQuery,
      response: json('The counts.', errorCounts),
      async handle({ principal, components, params, query }) {
        const groups = await target.partitions(components, target.reference(params));
        return await countGroupErrors(components, groups, { query, reader: principal });
      },
    }),
    defineRoute({
      ...operationOf(
        target,
        'redrive',
        `Makes all or selected dead messages ready again and resets their attempts. A failed request may have redriven some of them. ${KEYED_RUN}`,
      ),
      method: 'POST',
      path: subpath(target, 'redrive'),
      permission: 'configure',
      body: target.redriveBody,
      response: json('The number of messages redriven.', redriven),
      async handle({ components, params, body, request }) {
        const run = deadRunOf(body, components.clock.nowMs());
        const groups = await target.partitions(components, target.reference(params));
        await checkSelected(components, groups, body);
        const result = await redrivePartitions(components, groups, run);
        if (result.isOutOfOrder) request.warnings.addLateRedrive();
        return { redriven: result.count, ...serializeDeadRun(body, run, result.cursor) };
      },
    }),
    defineRoute({
      ...operationOf(
        target,
        'discard',
        `Finishes all or selected dead messages without delivering them. They stay in the stream. A failed request may have discarded some of them. ${KEYED_RUN}`,
      ),
      method: 'POST',
      path: subpath(target, 'discard'),
      permission: 'configure',
      administrative: true,
      body: target.redriveBody,
      response: json('The number of messages discarded.', discarded),
      async handle({ components, params, body }) {
        const run = { ...deadRunOf(body, components.clock.nowMs()), discards: true };
        const groups = await target.partitions(components, target.reference(params));
        await checkSelected(components, groups, body);
        const result = await redrivePartitions(components, groups, run);
        return { discarded: result.count, ...serializeDeadRun(body, run, result.cursor) };
      },
    }),
  ];
}

async function checkSelected(
  components: Components,
  groups: readonly GroupReference[],
  { offsets }: SelectorFields,
): Promise<void> {
  for (const { stream } of groups) await checkOffsets(components, stream, { offsets });
}

function checkRetries(warnings: Warnings, { settings, outlastsMs }: DeclaredGroup): void {
  if (outlastsMs === undefined) return;
  warnings.add(
    'retries_outlast_retention',
    'backoff',
    `backoff and max_attempts spread retries over ${formatDuration(retryWindowMs(settings))}, but the stream's max_age is ${formatDuration(outlastsMs)}, so retention can drop a message that awaits its retry; unset allow_drop_past_committed on the stream, raise max_age or shorten backoff`,
  );
}
