/** Routes that export and import the declarations of all resources (SPEC POL7-POL11). */

import { createHash } from 'node:crypto';
import * as z from 'zod';
import { DIALECTS } from '../../../core/amqp/dialect.ts';
import { type Definitions, SECTIONS } from '../../../core/policies/definitions.ts';
import { parseDefinitions } from '../../../core/policies/parse-definitions.ts';
import {
  CREDENTIALS,
  chosenTargetFields,
  credentialMarks,
  MISSING,
} from '../../../core/policies/target-definition.ts';
import type { PushTarget } from '../../../core/push/target.ts';
import { quote } from '../../../core/quote.ts';
import { scheduleFields } from '../../../core/schedules/parse-schedule.ts';
import { isExpired } from '../../../core/schedules/schedule.ts';
import { FieldError } from '../../../core/values/field-table.ts';
import { exportDefinitions } from '../../../services/policies/export-definitions.ts';
import {
  type ImportLoss,
  importDefinitions,
} from '../../../services/policies/import-definitions.ts';
import type { DefinitionChange } from '../../../services/policies/import-step.ts';
import {
  EXPORTED_ONE_OFFS_MAX,
  exportSchedules,
} from '../../../services/policies/schedule-definitions.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { paced } from '../../../services/shared/paced.ts';
import { REQUEST_BYTES_MAX } from '../../../wire/request-limits.ts';
import { messageJson, withBlindCopies } from '../delayed/delayed.routes.ts';
import { leftBehindField } from '../groups/group.schemas.ts';
import { STORE_ERRORS } from '../openapi/operation.ts';
import { backlogField } from '../push/push.schemas.ts';
import { consentParameter, refuseLoss } from '../removals/consent.ts';
import {
  removals,
  repeats,
  serializeRemovals,
  serializeRepeats,
} from '../removals/removal.schemas.ts';
import { warnExpired, warnOfHeaders, warnOfTiming } from '../schedules/schedule.schemas.ts';
import { type Json, lazy } from '../schemas/lazy.ts';
import { accepted, readJsonBytes } from '../shared/control-body.ts';
import { deleteQuery } from '../shared/lists.ts';
import type { RouteRequest } from '../shared/request.ts';
import { RawJson } from '../shared/response.ts';
import { defineRoute, json, type Route } from '../shared/route.ts';
import { warnStillPaused } from '../shared/still-paused.ts';
import { type Warnings, warningList } from '../shared/warnings.ts';
import { definitionsDocument } from './definitions-body.ts';

const PATH = '/v1/definitions';
const EXAMPLE = { streams: [{ name: 'invoices', max_age: '7D' }] };
/** How long one request keeps applying. Each is well within the timeout of a socket, a function or an HTTP API. */
const APPLY_MS = { partial: 10_000, buffered: 20_000, whole: 45_000 };
const object = () => z.record(z.string(), z.unknown());

const definitions = lazy(() =>
  z
    .object(Object.fromEntries(SECTIONS.map((section) => [section, z.array(object()).nullish()])))
    .meta({
      id: 'Definitions',
      description:
        'Each entry has a `name` and the fields that declare the resource. A binding has a `source` instead. A group also has a `stream` or `super_stream`. A group or queue can have a target in `push`.',
    }),
);

const importQuery = lazy(() =>
  z.strictObject({
    dry_run: deleteQuery().shape.if_exists.describe(
      'Validates and reports the changes without making them.',
    ),
    ...consentParameter(),
    vhost: z
      .string()
      .optional()
      .describe(
        'The virtual host to take from a broker’s export. By default its only one, or `/`.',
      ),
    dialect: z
      .enum(DIALECTS)
      .optional()
      .describe(
        'Whose rules the exchanges that a broker’s export creates follow. By default the server’s `--amqp-dialect`, or `lavinmq`.',
      ),
    partial: deleteQuery().shape.if_exists.describe(
      'Responds after about 10 seconds, even if `progress.complete` is still false.',
    ),
    resume: z
      .string()
      .optional()
      .describe(
        'Continues an import. Pass the `resume` of its last response, with the same body, `vhost` and `dialect`.',
      ),
  }),
);

export const importResult = lazy(() =>
  z
    .object({
      dry_run: z.boolean(),
      changes: z.array(
        z.object({
          section: z.enum([...SECTIONS, 'push']),
          name: z.string(),
          action: z.enum(['create', 'update']),
          before: object().nullable(),
          after: object(),
          backlog: backlogField(),
          dead_left_behind: leftBehindField(),
        }),
      ),
      unsupported: z
        .array(z.object({ path: z.string(), reason: z.string() }))
        .describe('The parts of a broker’s export that were left out or behave differently.'),
      removals: removals().optional().describe('Present in a dry run.'),
      repeats: repeats().optional().describe('Present in a dry run that finds any.'),
      progress: z
        .object({
          complete: z.boolean(),
          done: z.int().describe('The entries applied so far. All policies count as one.'),
          total: z.int(),
          resume: z.string().nullable().describe('Null once the import is complete.'),
        })
        .optional()
        .describe('Present with `partial=true`. `changes` then lists only those of this request.'),
      warnings: warningList(),
    })
    .meta({ id: 'ImportResult', description: 'What an import changed.' }),
);

export const definitionRoutes: readonly Route[] = [
  defineRoute({
    id: 'exportDefinitions',
    method: 'GET',
    path: PATH,
    permission: 'administrator',
    tag: 'Policies',
    summary: 'Export definitions',
    description:
      'Returns streams, queues, groups, exchanges, bindings, policies and schedules, without messages or positions, and push targets without their secrets.',
    response: json('The definitions.', definitions),
    errors: STORE_ERRORS,
    async handle({ components, request }) {
      const exported = await exportDefinitions(components);
      const push = (target: PushTarget | undefined) =>
        target && pushField(target, request.warnings);
      return {
        ...exported,
        schedules: await scheduleSection(request),
        queues: exported.queues.map(({ fields, target }) => ({ ...fields, ...push(target) })),
        groups: exported.groups.map(({ fields, filter, target }) => ({
          ...fields,
          ...(filter !== undefined && { filter: new RawJson(filter) }),
          ...push(target),
        })),
        bindings: exported.bindings.map((binding) => ({
          ...binding,
          arguments: new RawJson(binding.arguments),
        })),
      };
    },
  }),
  defineRoute({
    id: 'importDefinitions',
    method: 'POST',
    path: PATH,
    permission: 'administrator',
    tag: 'Policies',
    summary: 'Import definitions',
    description:
      'Takes an export of Varve, RabbitMQ or LavinMQ of up to 4 MiB. Validates everything first, creates and updates resources, and deletes none. A push target needs the permissions for setting it, and its change shows a generated key in `after.secrets`. Repeat an interrupted import to complete it. Without `partial=true`, an import that runs out of time is 503 with its progress.',
    query: importQuery,
    body: {
      described: {
        required: true,
        content: { 'application/json': { schema: definitions, example: EXAMPLE } },
      },
      read: (request) => readJsonBytes(request, REQUEST_BYTES_MAX, (bytes) => bytes),
    },
    response: json('The changes.', importResult),
    errors: [
      ...STORE_ERRORS,
      'invalid_name',
      'invalid_setting',
      'setting_not_supported',
      'message_too_large',
      'name_taken',
      'settings_mismatch',
      'would_remove',
    ],
    example: { query: 'dry_run=true', body: JSON.stringify(EXAMPLE) },
    async handle({
      components,
      principal,
      request,
      query: { dry_run = false, accept_loss, vhost, dialect, partial, resume },
      body,
    }) {
      if (body === undefined)
        throw invalid('the body', 'the body is empty; send the definitions as a JSON object');
      if (dry_run && resume !== undefined)
        throw invalid('resume', 'a dry run cannot be resumed; remove resume or dry_run');
      const endMs = components.clock.elapsedMs() + applyMs(request, partial);
      const document = definitionsDocument(body);
      const parsed = await paced(components.clock, parseDefinitions(document, vhost)).catch(reject);
      checkDialect(parsed, request);
      checkSchedules(parsed, request);
      const digest = digestOf(body, dialect ? [vhost, dialect] : [vhost]);
      const { done, total, stillPaused, warnings, doubts, ...outcome } = await importDefinitions(
        components,
        parsed,
        {
          document,
          principal,
          dryRun: dry_run,
          dialect: dialect ?? components.dialect,
          resumeAt: resume === undefined ? undefined : parseResume(resume, digest),
          endMs,
          checkLoss: accept_loss ? undefined : refuseLoss,
        },
      );
      const { loss, ...changed } = outcome;
      const result = { ...changed, ...(loss && serializeLoss(loss)) };
      request.warnings.addAll(warnings);
      checkCredentials(result.changes, request.warnings);
      for (const { path, name } of stillPaused)
        warnStillPaused(request.warnings, `schedule ${quote(name)}`, `${path}.`);
      request.warnings.addAll(doubts);
      const complete = done === total;
      const progress = { complete, done, total, resume: complete ? null : `${done}-${digest}` };
      if (partial) return { dry_run, ...result, progress };
      if (complete) return { dry_run, ...result };
      // A caller that did not ask for a partial result takes any success for a complete import.
      throw new LogError(
        `the import ran out of time after ${done} of ${total} entries; repeat it to continue, or use partial=true`,
        { code: 'unavailable', sideEffects: 'possible', details: progress },
      );
    },
  }),
];

function serializeLoss(loss: ImportLoss): Pick<Json<typeof importResult>, 'removals' | 'repeats'> {
  return {
    removals: serializeRemovals(loss.removals),
    ...(loss.repeats.length > 0 && { repeats: serializeRepeats(loss.repeats) }),
  };
}

/** The defaults of stream consumers belong to the server that they connect to (SPEC AM18). */
function checkDialect({ broker, streams }: Definitions, request: RouteRequest): void {
  if (!broker || streams.length === 0 || broker.name === request.components.dialect) return;
  request.warnings.add(
    'dialect_differs',
    streams[0]?.path ?? '',
    `AMQP consumers of the streams get the broker's default offset and filter matching only from a server with --amqp-dialect ${broker.name}`,
  );
}

function checkSchedules({ schedules }: Definitions, { components, warnings }: RouteRequest): void {
  for (const { path, settings } of schedules) {
    if (isExpired(settings.timing, components.clock.nowMs())) warnExpired(warnings, `${path}.at`);
    warnOfTiming(warnings, settings, `${path}.`);
    warnOfHeaders(warnings, settings.message, `${path}.message`);
  }
}

/** Absent if empty. */
async function scheduleSection({ components, warnings }: RouteRequest) {
  const { exported, omitted } = await exportSchedules(components);
  if (omitted > 0)
    warnings.add(
      'schedules_omitted',
      'schedules',
      `${omitted} of the schedules are left out: those that are damaged or whose destination was deleted, and all one-off schedules if there are more than ${EXPORTED_ONE_OFFS_MAX}; list them at /v1/schedules`,
    );
  if (exported.length === 0) return undefined;
  return exported.map(({ schedule, message }) => ({
    name: schedule.name,
    ...scheduleFields(schedule),
    message: message && messageJson(message, withBlindCopies),
  }));
}

function pushField(target: PushTarget, warnings: Warnings) {
  for (const field of CREDENTIALS.filter((name) => target[name]))
    warnings.add(
      'secret_omitted',
      `push.${field}`,
      `the field ${field} of push targets is left out; add it before you import them elsewhere`,
    );
  return { push: { ...chosenTargetFields(target), ...credentialMarks(target) } };
}

function checkCredentials(changes: readonly DefinitionChange[], warnings: Warnings): void {
  for (const { name, after } of changes.filter(({ section }) => section === 'push'))
    for (const field of CREDENTIALS.filter((one) => after[one] === MISSING))
      warnings.add(
        'secret_missing',
        `${name}.push.${field}`,
        `the push target of ${name} is called without the ${field} that it had; add ${field} to its entry, or update the target`,
      );
}

function applyMs({ ingress }: RouteRequest, partial: boolean | undefined): number {
  if (partial) return APPLY_MS.partial;
  return ingress?.responseBytesMax === undefined ? APPLY_MS.whole : APPLY_MS.buffered;
}

function reject(error: unknown): never {
  if (error instanceof FieldError) return accepted(error.rejected);
  throw error;
}

function digestOf(body: Uint8Array, options: readonly unknown[]): string {
  return createHash('sha256')
    .update(JSON.stringify(options))
    .update(body)
    .digest('hex')
    .slice(0, 16);
}

/** With another document, the count would skip entries that were never applied. */
function parseResume(text: string, digest: string): number {
  const [, done, given] = /^(\d{1,6})-(\w+)$/.exec(text) ?? [];
  if (given === digest) return Number(done);
  throw invalid(
    'resume',
    'resume does not belong to this body, vhost and dialect; send them unchanged, or start again without resume',
  );
}
