/**
 * Adapts the schema of a body, so that a generated client sends only the fields that its caller set (SPEC IN22).
 *
 * Generators send a field's `default`, or require the field, so that keyword becomes `x-default`. oapi-codegen sends an
 * unset nullable field as `null`, which resets a setting, unless the field has `x-omitempty`.
 */
import type { JsonSchema } from './api-document.ts';

const SUBSCHEMA_KEYWORDS = ['items', 'additionalProperties', 'anyOf', 'oneOf', 'allOf'];

export function bodySchema(schema: JsonSchema): JsonSchema {
  const entries = Object.entries(schema).map(([keyword, value]) => {
    if (keyword === 'default') return ['x-default', value];
    if (keyword === 'properties') return [keyword, adaptFields(schema)];
    return [keyword, SUBSCHEMA_KEYWORDS.includes(keyword) ? adaptSubschemas(value) : value];
  });
  return Object.fromEntries(entries);
}

/** The default of a parameter or of a body's field. */
export function defaultOf(schema: JsonSchema): unknown {
  return 'x-default' in schema ? schema['x-default'] : schema.default;
}

function adaptSubschemas(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(adaptSubschemas);
  return typeof value === 'object' ? bodySchema({ ...value }) : value;
}

function adaptFields({ properties = {}, required = [] }: JsonSchema): JsonSchema['properties'] {
  const entries = Object.entries(properties).map(([name, field]) => {
    if (typeof field !== 'object') return [name, field];
    const mayBeSentAsNull = !required.includes(name) && isNullable(field);
    return [name, { ...bodySchema(field), ...(mayBeSentAsNull && { 'x-omitempty': true }) }];
  });
  return Object.fromEntries(entries);
}

function isNullable({ type, anyOf = [], oneOf = [] }: JsonSchema): boolean {
  return [type].flat().includes('null') || [...anyOf, ...oneOf].some(isNullable);
}
