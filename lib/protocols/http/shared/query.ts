/**
 * Strict query parsing and schema validation. Repeated, unknown and malformed parameters are rejected, so a typo
 * never falls back to a default. Only `filter` may repeat (SPEC F1).
 */

import * as z from 'zod';
import { exactNumber } from '../../../core/exact-number.ts';
import { joinFilters } from '../../../core/filter/parse-filter.ts';
import { describeValue } from '../../../core/quote.ts';
import { parseByteSize } from '../../../core/values/byte-size.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { isFields } from '../../../wire/fields.ts';
import type { JsonObject } from '../body/json-body.ts';

const POSITIONS: ReadonlySet<string> = new Set(['from', 'from_default']);

export function splitQuery(url: string): Map<string, string> {
  const values = new Map<string, string>();
  const mark = url.indexOf('?');
  if (mark < 0) return values;

  const filters: string[] = [];
  const end = url.indexOf('#', mark);
  for (const pair of url.slice(mark + 1, end < 0 ? undefined : end).split('&')) {
    if (pair === '') continue;
    const equals = pair.includes('=') ? pair.indexOf('=') : pair.length;
    const name = decode(pair.slice(0, equals), pair);
    if (values.has(name) && name !== 'filter')
      throw invalid(name, `parameter ${name} appears twice; send it once`);
    const value = decode(pair.slice(equals + 1), name);
    values.set(name, value);
    if (name === 'filter') filters.push(value);
  }
  if (filters.length > 1) values.set('filter', joinFilters(filters));
  return values;
}

function decode(text: string, name: string): string {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '));
  } catch (cause) {
    const message = `parameter ${name.slice(0, 64)} is not percent-encoded UTF-8`;
    throw new LogError(message, {
      code: 'invalid_request',
      details: { field: name.slice(0, 64) },
      cause,
    });
  }
}

/** Unconvertible text is left for the schema to reject. */
function readText(name: string, text: string, field: z.ZodType): unknown {
  const type = field instanceof z.ZodOptional ? field.unwrap() : field;
  if (type instanceof z.ZodBoolean && /^(?:true|false)$/i.test(text)) return /^t/i.test(text);
  // A commit is an offset unless it is a cursor.
  if (!(type instanceof z.ZodNumber) && name !== 'commit') return text;
  if (text === '') return null;
  const number = exactNumber(text);
  if (!Number.isNaN(number)) return number;
  const isSize = name === 'max_bytes' && /[a-z]$/i.test(text);
  return isSize ? (parseByteSize(text) ?? text) : text;
}

/** Omitting one of these would settle more or check less, so null is an error (SPEC IN13). */
const NEVER_NULL = new Set([
  'offsets',
  'error_type',
  'through',
  'expected_offset',
  'fencing_token',
]);

const neverNullFields = new WeakSet<object>();

/** Like {@link NEVER_NULL}, for a field whose name has another meaning in other requests. */
export function neverNull<Field extends z.ZodType>(field: Field): Field {
  neverNullFields.add(field);
  return field;
}

/** Removes the null fields that mean "absent". */
function withoutNulls(value: unknown, schema: unknown): unknown {
  if (!isFields(value) || !mayHaveNull(value)) return value;
  const type = schema instanceof z.ZodOptional ? schema.unwrap() : schema;
  if (!(type instanceof z.ZodObject)) return value;
  const { shape } = type;
  // Without a claim, `reason` selects the messages to redrive.
  const mayBeNull = (name: string) =>
    shape[name] instanceof z.ZodOptional &&
    !NEVER_NULL.has(name) &&
    !neverNullFields.has(shape[name]) &&
    (name !== 'reason' || 'claim' in shape);
  const fields = Object.entries(value).filter(
    ([name, field]) => !(isUnset(name, field) && mayBeNull(name)),
  );
  return Object.fromEntries(
    fields.map(([name, field]) => [name, withoutNulls(field, shape[name])]),
  );
}

/** Inspecting a schema takes longer than validating most bodies. */
function mayHaveNull(value: JsonObject, depth = 1): boolean {
  return Object.values(value).some(
    (field) => field === null || (isFields(field) && (depth === 0 || mayHaveNull(field, 0))),
  );
}

/** An empty receive returns `"claim": null`, which workers pass on in the next `settle`. */
function isUnset(name: string, value: unknown): boolean {
  return value === null || (name === 'settle' && isFields(value) && value['claim'] === null);
}

export function parseQuery<Query extends z.ZodObject>(url: string, schema: Query): z.output<Query> {
  const values = [...splitQuery(url)].map(([name, text]) => {
    const field = schema.shape[name];
    return [name, field instanceof z.ZodType ? readText(name, text, field) : text];
  });
  // Plain assignment would drop a parameter named __proto__ instead of rejecting it.
  return validate(Object.fromEntries(values), schema, 'parameter');
}

const DESCRIBING = { error: describeIssue };

/** Throws an error that names the first invalid field. */
export function validate<Type extends z.ZodType>(
  values: unknown,
  schema: Type,
  noun: 'field' | 'parameter' = 'field',
): z.output<Type> {
  const result = schema.safeParse(withoutNulls(values, schema), DESCRIBING);
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  const unknown = issue?.code === 'unrecognized_keys' ? issue.keys[0]?.slice(0, 64) : undefined;
  const field = unknown ?? issue?.path.join('.') ?? '';
  const subject =
    unknown === undefined ? field || 'the body' : `unknown ${noun} ${JSON.stringify(unknown)};`;
  throw new LogError(`${subject} ${issue?.message}`, {
    code: POSITIONS.has(field) ? 'invalid_offset' : 'invalid_request',
    details: { field },
  });
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  int: 'an integer',
  number: 'an integer',
  string: 'a string',
  boolean: 'true or false',
  array: 'an array',
};
const SIZE_UNITS: Readonly<Record<string, string>> = {
  string: ' characters long',
  array: ' items long',
};

/** Names that other brokers use for our fields. */
export const SYNONYMS = new Map([
  ['offset', 'from'],
  ['start', 'from'],
  ['timeout', 'wait'],
  ['format', 'as'],
]);

function describeIssue(issue: z.core.$ZodRawIssue): string {
  if (issue.input === undefined) return 'is required';
  const isScalar = typeof issue.input !== 'object' || issue.input === null;
  return isScalar
    ? `${constraintOf(issue)}, not ${describeValue(issue.input)}`
    : constraintOf(issue);
}

function constraintOf(issue: z.core.$ZodRawIssue): string {
  switch (issue.code) {
    case 'invalid_type':
      return `must be ${TYPE_NAMES[issue.expected] ?? 'an object'}`;
    case 'too_big':
      return `must be at most ${issue.maximum}${SIZE_UNITS[issue.origin] ?? ''}`;
    case 'too_small':
      return `must be at least ${issue.minimum}${SIZE_UNITS[issue.origin] ?? ''}`;
    case 'invalid_value':
      return `must be ${issue.values.map(String).join(' or ')}`;
    case 'invalid_format':
      return `must match ${issue.pattern ?? issue.format}`;
    case 'invalid_union':
      return 'must be a string or an integer';
    case 'unrecognized_keys':
      return suggestField(issue.keys[0] ?? '', issue.inst);
    default:
      return 'is invalid';
  }
}

function suggestField(unknown: string, schema: unknown): string {
  const valid = schema instanceof z.ZodObject ? Object.keys(schema.shape) : [];
  const synonym = SYNONYMS.get(unknown);
  if (synonym !== undefined && valid.includes(synonym)) return `use ${synonym}`;
  return valid.length === 0 ? 'this request takes none' : `use one of ${valid.join(', ')}`;
}
