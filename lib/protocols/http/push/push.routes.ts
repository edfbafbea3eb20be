/** The push target of a group, a super stream's group or a queue (SPEC PU1). */

import { keepsPause, targetFields } from '../../../core/push/parse-target.ts';
import { queueReference } from '../../../services/groups/load-group.ts';
import {
  changeTarget,
  deleteTarget,
  describeTarget,
  setCountedTarget,
  storedTarget,
  type TargetOwner,
  targetNotFound,
} from '../../../services/push/manage-target.ts';
import type { Repeat } from '../../../services/removals/find-repeats.ts';
import type { ErrorCode } from '../../../wire/error-codes.ts';
import { SETTING_ERRORS, STORE_ERRORS, STREAM_ERRORS } from '../openapi/operation.ts';
import { consentParameter, refuseLoss } from '../removals/consent.ts';
import { basedOnQuery, basisCheck } from '../shared/based-on.ts';
import { parsedBody, requireChanges } from '../shared/control-body.ts';
import { deleteQuery } from '../shared/lists.ts';
import type { PathParams } from '../shared/path-parameters.ts';
import type { RouteRequest } from '../shared/request.ts';
import { defineRoute, json, noContent, type Route, upserted } from '../shared/route.ts';
import { warnStillPaused } from '../shared/still-paused.ts';
import { pushSettings, pushTarget, serializeTarget, setQuery } from './push.schemas.ts';

interface Owner {
  readonly path: string;
  /** In operation ids. */
  readonly id: string;
  readonly noun: string;
  readonly errors: readonly ErrorCode[];
  reference(params: PathParams): TargetOwner;
}

const OWNERS: readonly Owner[] = [
  {
    path: '/v1/streams/:stream/groups/:group/push',
    id: 'Group',
    noun: 'group',
    errors: ['group_not_found', ...STREAM_ERRORS],
    reference: ({ stream, group }) => ({ stream, group }),
  },
  {
    path: '/v1/super-streams/:super_stream/groups/:group/push',
    id: 'SuperGroup',
    noun: 'super stream group',
    errors: ['super_stream_not_found', 'group_not_found', ...STREAM_ERRORS],
    reference: ({ super_stream, group }) => ({ superStream: super_stream, group }),
  },
  {
    path: '/v1/queues/:queue/push',
    id: 'Queue',
    noun: 'queue',
    errors: [...STORE_ERRORS, 'invalid_name', 'queue_not_found'],
    reference: ({ queue }) => queueReference(queue),
  },
];

const PERMISSION = 'Also needs `read` on the resource and the scope `tag:push`.';

const SECRET_IN_USE =
  'waiting messages are being sent with a key that the receiver cannot have yet, and each rejection counts as an attempt; pause the target until it has the key';

function withBody(example: object) {
  const body = parsedBody(pushSettings, { example }, (read) => requireChanges(read).fields);
  return { body, example: { contentType: 'application/json', body: JSON.stringify(example) } };
}

function checkDeclared({ components, warnings }: RouteRequest, owner: TargetOwner): Promise<void> {
  return warnings.checkUpdate(async () => {
    const stored = await storedTarget(components, owner);
    return stored && targetFields(stored);
  });
}

const SHARED = { tag: 'Push', permission: 'configure' } as const;

function setRoute({ path, id, noun, errors, reference }: Owner): Route {
  return defineRoute({
    ...SHARED,
    path,
    id: `set${id}Push`,
    method: 'PUT',
    summary: `Set a ${noun}’s push target`,
    description: `Varve then calls the function or URL with the messages, and receives return 409 \`push_enabled\`. Replaces any earlier target, but keeps its \`secrets\` and its pause unless they are given. ${PERMISSION}`,
    ...withBody({ url: 'https://shop.example/hook' }),
    query: () => setQuery().extend(consentParameter()),
    response: upserted('target', pushTarget),
    errors: [...errors, ...SETTING_ERRORS, 'push_enabled', 'would_remove'],
    async handle({ components, params, principal, request, query, body: fields }) {
      await checkDeclared(request, reference(params));
      const checkRepeats = query.accept_loss
        ? undefined
        : (repeats: readonly Repeat[]) => refuseLoss({ repeats });
      const given = { principal, fields, ifAbsent: query.if_absent, checkRepeats };
      const { backlog, ...set } = await setCountedTarget(components, reference(params), given);
      if (set.hasNewSecret && set.status.state === 'running')
        request.warnings.add('secret_in_use', 'secrets', SECRET_IN_USE);
      if (set.target.paused && keepsPause(fields))
        warnStillPaused(request.warnings, 'the push target');
      return { created: set.created, value: { ...serializeTarget(set, principal), backlog } };
    },
  });
}

function routesOf(owner: Owner): readonly Route[] {
  const { path, id, noun, errors, reference } = owner;
  const shared = { ...SHARED, path };
  return [
    setRoute(owner),
    defineRoute({
      ...shared,
      id: `get${id}Push`,
      method: 'GET',
      permission: 'read',
      summary: `Get a ${noun}’s push target`,
      description: 'Returns the settings, without secrets, and the state.',
      response: json('The target.', pushTarget),
      errors: [...errors, 'push_not_found'],
      handle: async ({ components, params, principal }) =>
        serializeTarget(await describeTarget(components, reference(params), principal), principal),
    }),
    defineRoute({
      ...shared,
      id: `change${id}Push`,
      method: 'PATCH',
      summary: `Update a ${noun}’s push target`,
      description: `Sets the given fields, such as \`paused\`; null restores a default. Ends a backoff. Open calls finish with the old settings. ${PERMISSION}`,
      ...withBody({ concurrency: 2 }),
      query: basedOnQuery,
      response: json('The updated target.', pushTarget),
      errors: [...errors, 'push_not_found', ...SETTING_ERRORS, 'settings_mismatch'],
      async handle({ components, params, principal, request, query, body: fields }) {
        await checkDeclared(request, reference(params));
        const check = basisCheck({ query, principal }, targetFields);
        const changed = await changeTarget(components, reference(params), {
          principal,
          fields,
          check,
        });
        return serializeTarget(changed, principal);
      },
    }),
    defineRoute({
      ...shared,
      id: `delete${id}Push`,
      method: 'DELETE',
      summary: `Delete a ${noun}’s push target`,
      description: `The messages stay, and can be received again. ${PERMISSION}`,
      query: deleteQuery,
      response: noContent('The target is deleted.'),
      errors: [...errors, 'push_not_found'],
      async handle({ components, params, principal, query }) {
        const owner = reference(params);
        if (!(await deleteTarget(components, owner, principal)) && !query.if_exists)
          throw targetNotFound(owner);
      },
    }),
  ];
}

export const pushRoutes: readonly Route[] = OWNERS.flatMap(routesOf);
