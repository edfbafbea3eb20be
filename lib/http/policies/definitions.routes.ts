/** Routes that export and import the declarations of all resources (SPEC POL7-POL9). */
import * as z from 'zod';
import { type Fields, tryParse } from '../../core/log/field-table.ts';
import { parseDefinitions, SECTIONS } from '../../core/policies/parse-definitions.ts';
import { exportDefinitions } from '../../services/policies/export-definitions.ts';
import { importDefinitions } from '../../services/policies/import-definitions.ts';
import { invalid } from '../../services/shared/log-error.ts';
import { REQUEST_BYTES_MAX } from '../../wire/request-limits.ts';
import { STORE_ERRORS } from '../openapi/operation.ts';
import { lazy } from '../schemas/lazy.ts';
import { accepted, type JsonDocument, parsedBody } from '../shared/control-body.ts';
import { deleteQuery } from '../shared/lists.ts';
import { RawJson } from '../shared/response.ts';
import { defineRoute, json, type Route } from '../shared/route.ts';

const PATH = '/v1/definitions';
const EXAMPLE = { streams: [{ name: 'invoices', max_age: '7D' }] };
const object = () => z.record(z.string(), z.unknown());

const definitions = lazy(() =>
  z
    .object(Object.fromEntries(SECTIONS.map((section) => [section, z.array(object()).nullish()])))
    .meta({
      id: 'Definitions',
      description:
        'Each entry has a `name` and the fields that declare the resource. A binding has a `source` instead.',
    }),
);

const importQuery = lazy(() =>
  z.strictObject({
    dry_run: deleteQuery().shape.if_exists.describe(
      'Validates and reports the changes without making them.',
    ),
    vhost: z
      .string()
      .optional()
      .describe(
        'The virtual host to take from a broker’s export. By default its only one, or `/`.',
      ),
  }),
);

const importResult = lazy(() =>
  z
    .object({
      dry_run: z.boolean(),
      changes: z.array(
        z.object({
          section: z.enum(SECTIONS),
          name: z.string(),
          action: z.enum(['create', 'update']),
          before: object().nullable(),
          after: object(),
        }),
      ),
      unsupported: z
        .array(z.object({ path: z.string(), reason: z.string() }))
        .describe('The parts of a broker’s export that were left out.'),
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
      'Returns streams, queues, exchanges, bindings and policies, without messages, groups or offsets.',
    response: json('The definitions.', definitions),
    errors: STORE_ERRORS,
    async handle({ components }) {
      const exported = await exportDefinitions(components);
      return {
        ...exported,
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
      'Takes an export of Varve, RabbitMQ or LavinMQ of up to 4 MiB. Validates everything first, creates and updates resources, and deletes none. Repeat an interrupted import to complete it.',
    query: importQuery,
    body: parsedBody(
      definitions,
      { example: EXAMPLE, bytesMax: REQUEST_BYTES_MAX },
      withExactBindings,
    ),
    response: json('The changes.', importResult),
    errors: [...STORE_ERRORS, 'invalid_name', 'invalid_setting', 'name_taken', 'settings_mismatch'],
    example: { query: 'dry_run=true', body: JSON.stringify(EXAMPLE) },
    async handle({ components, query: { dry_run = false, vhost }, body }) {
      const parsed = accepted(tryParse(() => parseDefinitions(body, vhost)));
      return {
        dry_run,
        ...(await importDefinitions(components, parsed, { dryRun: dry_run })),
      };
    },
  }),
];

/** Binding arguments match by the digits that they were written with (SPEC X1). */
function withExactBindings(body: JsonDocument | undefined): Fields {
  if (body === undefined)
    throw invalid('the body', 'the body is empty; send the definitions as a JSON object');
  const text = body.textOf('bindings');
  if (text === undefined) return body.fields;
  const { rawJSON } = JSON as JSON & { rawJSON(text: string): unknown };
  const exact = (_key: string, value: unknown, context?: { source: string }) =>
    typeof value === 'number' && context ? rawJSON(context.source) : value;
  return { ...body.fields, bindings: JSON.parse(text, exact) };
}
