/** Derives request and response schemas from the field tables in core. */

import * as z from 'zod';
import { DEDUPLICATION_FIELDS } from '../../../core/log/settings.ts';
import { describeValue } from '../../../core/quote.ts';
import { formatDuration } from '../../../core/values/duration.ts';
import type { Bounds, Field, FieldTable } from '../../../core/values/field-table.ts';
import { formatValue, mapFields, tryParse } from '../../../core/values/field-table.ts';
import { DURATION_FORM } from './position-forms.ts';

/** Replaces the derived schema of a field. Every custom field needs one. */
type Overrides<Table> = { readonly [Name in keyof Table]?: z.ZodType };

/** The caller checks the bounds of the string form. */
export function durationField(bounds: Bounds, text = z.string()) {
  const most = bounds.max === undefined ? '' : ` and at most ${formatDuration(bounds.max)}`;
  const error = ({ input }: { readonly input?: unknown }) =>
    `must be at least ${formatDuration(bounds.min)}${most}, such as "30s", not ${describeValue(input)} (a number means whole milliseconds)`;
  return z.union(
    [
      text.meta({
        ...DURATION_FORM,
        description: 'A duration such as `7D`, `1h30m` or `PT5M`. Units: Y M w D h m s ms.',
      }),
      bounded(z.int({ error }), bounds).describe('Milliseconds.'),
    ],
    { error },
  );
}

export function requestFields<Table extends FieldTable>(
  table: Table,
  overrides: Overrides<Table> = {},
): Record<keyof Table, z.ZodType> {
  return mapFields(table, (field, name) => {
    const schema =
      overrides[name] ?? (field.isRequired ? requestSchema(field) : requestSchema(field).nullish());
    if (field.type.shape.kind === 'object') {
      return schema.describe(
        `${field.description} Replaced whole: omitted fields take their defaults.`,
      );
    }
    return schema.meta({
      description: field.description,
      ...('default' in field && { default: formatValue(field, field.default) }),
    });
  });
}

export function requestSchema({ type }: Field): z.ZodType {
  const { shape } = type;
  const isValid = (input: unknown): boolean =>
    tryParse(() => ({ value: type.parse(input, '') })).kind === 'ok';
  switch (shape.kind) {
    case 'flag':
      return z.boolean();
    case 'enum':
      return z.enum(shape.values);
    case 'integer':
      if (type.compact === undefined) return bounded(z.int(), shape);
      // A size can also be text, but generated clients must keep their integer.
      return z
        .unknown()
        .refine(isValid)
        .meta({ type: 'integer', minimum: shape.min, maximum: Number.MAX_SAFE_INTEGER });
    case 'number':
      return bounded(z.number(), shape);
    case 'text':
      return bounded(z.string(), shape);
    case 'duration':
      return durationField(shape, z.string().refine(isValid));
    case 'object':
      return z.strictObject(requestFields(shape.table));
    case 'custom':
      throw new Error('a custom field needs a schema override');
  }
}

/** Every field is present, unless it is optional. Those that are not required and have no default can be null. */
export function responseFields<Table extends FieldTable>(
  table: Table,
  overrides: Overrides<Table> = {},
): Record<keyof Table, z.ZodType> {
  return mapFields(
    table,
    (field, name) =>
      overrides[name] ??
      (field.isOptional && responseSchema(field).optional()) ??
      ('default' in field || field.isRequired
        ? responseSchema(field)
        : responseSchema(field).nullable()),
  );
}

/** Omits upper limits, which later versions may raise. */
export function responseSchema(field: Field): z.ZodType {
  const { shape } = field.type;
  if (shape.kind === 'integer') return z.int().min(shape.min);
  if (shape.kind === 'number') return z.number();
  if (shape.kind === 'duration' || shape.kind === 'text') return z.string();
  if (shape.kind !== 'object') return requestSchema(field);
  const fixedLimits = shape.table === DEDUPLICATION_FIELDS && {
    cache_size: requestSchema(DEDUPLICATION_FIELDS.cache_size),
  };
  return z.object({ ...responseFields(shape.table), ...fixedLimits });
}

function bounded<Type extends { min(value: number): Type; max(value: number): Type }>(
  schema: Type,
  { min, max }: Bounds,
): Type {
  return max === undefined ? schema.min(min) : schema.min(min).max(max);
}
