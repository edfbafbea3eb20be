/** JSON request bodies, for every route except publishes. */

import * as z from 'zod';
import { CONTROL_BODY_BYTES_MAX } from '../../../core/log/limits.ts';
import { type AliasTable, withoutAliases } from '../../../core/values/field-aliases.ts';
import { type Fields, type RejectedSetting, tryParse } from '../../../core/values/field-table.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { isJsonType } from '../../../wire/content-type.ts';
import { scanFields } from '../../../wire/json-text.ts';
import {
  asObject,
  decodeJsonBody,
  type JsonObject,
  parseExactJson,
  utf8Text,
} from '../body/json-body.ts';
import { essence, readBody } from '../body/read-body.ts';
import type { RequestBody, Schema } from '../openapi/operation.ts';
import { lazy } from '../schemas/lazy.ts';
import { validate } from './query.ts';
import type { RouteRequest } from './request.ts';

/** The default types of `curl -d` and `fetch` are also read as JSON (SPEC IN15). */
const JSON_TYPES = new Set(['', 'text/plain', 'application/x-www-form-urlencoded']);

export interface JsonDocument {
  readonly fields: JsonObject;
  /** The source text of a field, with its numbers unrounded. */
  textOf(name: string): string | undefined;
}

/** Passes the body as UTF-8, unless it is empty. */
export async function readJsonBytes<Result>(
  request: RouteRequest,
  bytesMax: number,
  parse: (bytes: Uint8Array) => Result,
): Promise<Result | undefined> {
  const body = await readBody(request, bytesMax);
  try {
    if (body.bytes.length === 0) return undefined;
    rejectOtherTypes(request.raw.headers.get('content-type') ?? '');
    return parse(decodeJsonBody(body.bytes, bytesMax));
  } finally {
    body.release();
  }
}

function readJsonDocument(
  request: RouteRequest,
  bytesMax = CONTROL_BODY_BYTES_MAX,
): Promise<JsonDocument | undefined> {
  return readJsonBytes(request, bytesMax, (bytes) => {
    const fields = asObject(parseExactJson(bytes), 'the body');
    request.warnings.checkSettings(fields);
    return { fields, textOf: (name: string) => fieldText(bytes, name) };
  });
}

/** The last duplicate wins, as in `JSON.parse`. */
export function fieldText(source: Uint8Array, name: string): string | undefined {
  const found = scanFields(source, 0).findLast((field) => field.name === name);
  return found && utf8Text(source.subarray(found.value.start, found.value.end), name);
}

function rejectOtherTypes(contentType: string): void {
  if (isJsonType(contentType)) return;
  const type = essence(contentType);
  if (JSON_TYPES.has(type)) return;
  throw new LogError(
    `Content-Type ${JSON.stringify(type.slice(0, 64))} is not supported; use application/json`,
    {
      code: 'unsupported_media_type',
      details: { field: 'Content-Type' },
    },
  );
}

export interface BodyDefinition<Body> {
  readonly described?: RequestBody;
  read(request: RouteRequest): Promise<Body> | Body;
}

interface BodyOptions {
  readonly example: unknown;
  readonly optional?: true;
  readonly bytesMax?: number;
}

/** A JSON body validated by its schema. An empty body counts as `{}`. */
export function jsonBody<Type extends z.ZodType>(
  make: () => Type,
  options: BodyOptions,
): BodyDefinition<z.output<Type>> {
  const schema = lazy(make);
  return parsedBody(schema, options, (body) => validate(body?.fields ?? {}, schema()));
}

/** A JSON body with its own parser, which receives undefined for an empty body (SPEC T17). */
export function parsedBody<Body>(
  schema: Schema,
  { example, optional, bytesMax }: BodyOptions,
  parse: (body: JsonDocument | undefined) => Body,
): BodyDefinition<Body> {
  return {
    described: { required: !optional, content: { 'application/json': { schema, example } } },
    read: async (request) => parse(await readJsonDocument(request, bytesMax)),
  };
}

export const noFields = lazy(() => z.strictObject({}));

/** Accepts only an empty body or `{}`, so that a misplaced option is not ignored. */
export const EMPTY_BODY: BodyDefinition<unknown> = {
  read: async (request) => validate((await readJsonDocument(request))?.fields ?? {}, noFields()),
};

/** An update's aliases must be replaced before it is merged with the stored settings. */
export function storedSpelling(aliases: AliasTable, changes: Fields): Fields {
  return accepted(tryParse(() => ({ fields: withoutAliases(aliases, changes) }))).fields;
}

export function requireChanges(body: JsonDocument | undefined): JsonDocument {
  if (body !== undefined) return body;
  throw invalid('the body', 'the body is empty; send the settings to change as a JSON object');
}

/** Unwraps the result of a core parser. */
export function accepted<Parsed extends { readonly kind: 'ok' } | RejectedSetting>(
  parsed: Parsed,
): Exclude<Parsed, RejectedSetting> {
  if (parsed.kind === 'ok') return parsed as Exclude<Parsed, RejectedSetting>;
  throw new LogError(parsed.reason, { code: parsed.code, details: { field: parsed.field } });
}
