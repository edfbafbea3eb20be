/** Routes for named one-off and recurring schedules (SPEC SC1-SC5). */
import * as z from 'zod';
import { quote } from '../../../core/quote.ts';
import { parseSchedule, withDelayResolved } from '../../../core/schedules/parse-schedule.ts';
import { isDamaged, type Schedule } from '../../../core/schedules/schedule.ts';
import { tryParse } from '../../../core/values/field-table.ts';
import { listReadableSchedules } from '../../../services/access/readable-lists.ts';
import {
  deleteSchedule,
  mayChangeSchedule,
  pauseSchedule,
  scheduleNotFound,
  setSchedule,
  showSchedule,
  withoutDestination,
} from '../../../services/schedules/manage-schedule.ts';
import { afterWrite } from '../../../services/shared/log-error.ts';
import { messageJson, withBlindCopies } from '../delayed/delayed.routes.ts';
import { STORE_ERRORS } from '../openapi/operation.ts';
import { accepted, jsonBody, parsedBody } from '../shared/control-body.ts';
import { deleteQuery, listOf, listOptions, listQuery, serializePage } from '../shared/lists.ts';
import type { RouteRequest } from '../shared/request.ts';
import {
  cacheableJson,
  defineRoute,
  json,
  noContent,
  type Route,
  upserted,
} from '../shared/route.ts';
import { warnStillPaused } from '../shared/still-paused.ts';
import {
  DECLARATION_BYTES_MAX,
  scheduleDeclaration,
  scheduleDescription,
  scheduleEntry,
  serializeDamaged,
  serializeSchedule,
  warnExpired,
  warnOfHeaders,
  warnOfTiming,
  withEncodedMessage,
} from './schedule.schemas.ts';

const COMMON = {
  path: '/v1/schedules/:schedule',
  permission: 'authenticated',
  tag: 'Schedules',
} as const;
const ERRORS = [...STORE_ERRORS, 'invalid_name', 'schedule_not_found'] as const;
const EXAMPLE = {
  queue: 'jobs',
  cron: '30 2 * * *',
  timezone: 'Europe/Berlin',
  message: { json: { job: 'report' } },
};

export const scheduleRoutes: readonly Route[] = [
  defineRoute({
    ...COMMON,
    id: 'listSchedules',
    method: 'GET',
    path: '/v1/schedules',
    summary: 'List schedules',
    description: 'Lists those whose destination the caller may read, without their messages.',
    query: listQuery,
    response: cacheableJson('A page of schedules.', () => listOf(scheduleEntry())),
    errors: STORE_ERRORS,
    example: { query: 'limit=10' },
    async handle({ principal, components, query }) {
      const page = await listReadableSchedules(components, principal, listOptions(query));
      const missing = await withoutDestination(components, page.items);
      return serializePage(page, (one) =>
        isDamaged(one)
          ? serializeDamaged(one)
          : serializeSchedule(one, missing.has(one), components.clock.nowMs()),
      );
    },
  }),
  defineRoute({
    ...COMMON,
    id: 'setSchedule',
    method: 'PUT',
    administrative: true,
    summary: 'Set a schedule',
    description:
      'Takes one of `stream`, `queue` and `exchange`, one of `at`, `delay`, `every` and `cron`, and a `message` of up to 256 KiB without a delay or publishing id. Replaces the schedule atomically, and an identical request without `delay` changes nothing. Without `paused`, a pause stays. Needs the permissions of that publish on the old and the new destination, and `configure` for a recurring schedule.',
    body: parsedBody(
      scheduleDeclaration,
      { example: EXAMPLE, bytesMax: DECLARATION_BYTES_MAX },
      (body) =>
        accepted(
          tryParse(() => ({
            fields: withEncodedMessage(body?.fields ?? {}, body?.textOf('message')),
          })),
        ).fields,
    ),
    response: upserted('schedule', scheduleDescription),
    errors: [
      ...STORE_ERRORS,
      'invalid_name',
      'invalid_setting',
      'setting_not_supported',
      'stream_not_found',
      'queue_not_found',
      'exchange_not_found',
      'internal_exchange',
      'message_too_large',
    ],
    example: { body: JSON.stringify(EXAMPLE) },
    async handle({ principal, components, params: { schedule: name }, body: fields, request }) {
      const nowMs = components.clock.nowMs();
      const body = accepted(tryParse(() => parseSchedule(withDelayResolved(fields, nowMs))));
      const { before, after, isChanged } = await setSchedule(components, { name, principal }, body);
      const value = await describeChanged(request, name, after);
      warnOfTiming(request.warnings, body);
      warnOfHeaders(request.warnings, body.message);
      if (value.state === 'paused' && body.paused === undefined)
        warnStillPaused(request.warnings, `schedule ${quote(name)}`);
      if (isChanged && value.state === 'finished' && value.last?.outcome !== 'expired')
        request.warnings.add(
          'schedule_finished',
          'at',
          'the schedule has already run at this time, so the change publishes nothing; set another time',
        );
      return {
        created: !before,
        value: { ...value, message: messageJson(body.message, withBlindCopies) },
      };
    },
  }),
  defineRoute({
    ...COMMON,
    id: 'getSchedule',
    method: 'GET',
    summary: 'Get a schedule',
    description:
      'Includes its message, coming times and last outcome. Needs `read` on the destination. The header `BCC` needs the permissions for setting it.',
    response: cacheableJson('The schedule.', scheduleDescription),
    errors: ERRORS,
    async handle({ principal, components, params: { schedule: name }, request }) {
      const stored = await showSchedule(components, { name, principal });
      const { schedule, message } = stored;
      const isEditor = await mayChangeSchedule(components, principal, stored);
      return {
        ...(await describe(request, schedule)),
        message: message && messageJson(message, isEditor ? withBlindCopies : undefined),
      };
    },
  }),
  defineRoute({
    ...COMMON,
    id: 'pauseSchedule',
    method: 'PATCH',
    administrative: true,
    summary: 'Pause or resume a schedule',
    description:
      'A recurring schedule skips the occurrences of a pause. Needs the permissions for setting it.',
    body: jsonBody(() => z.strictObject({ paused: z.boolean() }), { example: { paused: true } }),
    response: json('The schedule, without its message.', scheduleDescription),
    errors: ERRORS,
    example: { body: '{"paused":true}' },
    async handle({ principal, components, params: { schedule: name }, body, request }) {
      const { after } = await pauseSchedule(components, { name, principal }, body.paused);
      return await describeChanged(request, name, after);
    },
  }),
  defineRoute({
    ...COMMON,
    id: 'deleteSchedule',
    method: 'DELETE',
    administrative: true,
    summary: 'Delete a schedule',
    description:
      'Only an occurrence that is already due is still published. Needs the permissions for setting it.',
    query: deleteQuery,
    response: noContent('The schedule no longer exists.'),
    errors: ERRORS,
    example: { query: 'if_exists=true' },
    async handle({ principal, components, params: { schedule: name }, query }) {
      const { before } = await deleteSchedule(components, { name, principal });
      if (!before && !query.if_exists) throw scheduleNotFound(name);
    },
  }),
];

async function describe({ components }: RouteRequest, schedule: Schedule) {
  return serializeSchedule(
    schedule,
    (await withoutDestination(components, [schedule])).size > 0,
    components.clock.nowMs(),
  );
}

function describeChanged(request: RouteRequest, name: string, schedule: Schedule | undefined) {
  if (schedule === undefined) throw scheduleNotFound(name);
  if (schedule.dueMs === undefined && schedule.last?.outcome === 'expired')
    warnExpired(request.warnings, 'at');
  return describe(request, schedule).catch(afterWrite);
}
