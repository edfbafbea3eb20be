/**
 * A field table declares the settings of a resource once. Parsing, defaults, formatting, comparison and the
 * OpenAPI schemas are derived from it. A null or omitted field takes its default.
 */

import { isFields } from '../../wire/fields.ts';
import { withUnitSymbols } from '../../wire/unit-words.ts';
import { describeValue } from '../quote.ts';
import { parseByteSize } from './byte-size.ts';
import { describeDuration, formatDuration, parseDuration, withCanonicalUnits } from './duration.ts';
export type Fields = Readonly<Record<string, unknown>>;

export interface Bounds {
  readonly min: number;
  readonly max?: number;
}

export interface DurationShape extends Bounds {
  readonly kind: 'duration';
  /** A smaller number without a unit gets a warning. */
  readonly plausibleMs: number;
  /** A wait that is usually short, so that a bare `M` gets a warning. */
  readonly isDelay: boolean;
}

export type FieldShape =
  | { readonly kind: 'flag' | 'custom' }
  | ({ readonly kind: 'integer' | 'number' | 'text' } & Bounds)
  | DurationShape
  | { readonly kind: 'enum'; readonly values: readonly string[] }
  | { readonly kind: 'object'; readonly table: FieldTable };

export interface FieldType<Value> {
  readonly shape: FieldShape;
  /** Throws {@link FieldError}. */
  parse(input: unknown, path: string): Value;
  /** Rewrites unit words and sizes, which neither brokers nor 0.8.0 read. Other input stays as it is. */
  compact?(input: unknown): unknown;
}

export interface Field<Value = unknown> {
  readonly type: FieldType<Value>;
  readonly description: string;
  /** Without a default, an unset field is null. */
  readonly default?: Value;
  /** Left out of its object while it is unset, so that builds which lack the field can read the object. */
  readonly isOptional?: true;
  /** The schemas of the API require it. Its owner's parser must still reject an object without it. */
  readonly isRequired?: true;
}

export type FieldTable = Readonly<Record<string, Field>>;

/** Parsed values with defaults applied. Durations are in ms. */
export type ValuesOf<Table extends FieldTable> = {
  readonly [Name in keyof Table]:
    | ReturnType<Table[Name]['type']['parse']>
    | (Table[Name] extends { readonly default: unknown } ? never : null);
};

export type FormattedSetting = string | number | boolean | null | object;

export interface RejectedSetting {
  readonly kind: 'reject';
  readonly code:
    | 'invalid_request'
    | 'invalid_setting'
    | 'invalid_name'
    | 'invalid_filter'
    | 'setting_not_supported';
  readonly field: string;
  readonly reason: string;
}

export class FieldError extends Error {
  readonly rejected: RejectedSetting;

  constructor(code: RejectedSetting['code'], field: string, reason: string) {
    super(reason);
    this.rejected = { kind: 'reject', code, field, reason };
  }
}

export function invalidSetting(path: string, reason: string): FieldError {
  return new FieldError('invalid_setting', path, `${path}: ${reason}`);
}

/** Returns a thrown {@link FieldError} as a value. */
export function tryParse<Result extends object>(
  parse: () => Result,
): ({ readonly kind: 'ok' } & Result) | RejectedSetting {
  try {
    return { kind: 'ok', ...parse() };
  } catch (error) {
    if (error instanceof FieldError) return error.rejected;
    throw error;
  }
}

/** Parses only the fields that are set. `parent` is the path of an enclosing field. */
export function parseDeclared<Table extends FieldTable>(
  table: Table,
  input: Fields,
  parent?: string,
): DeclaredOf<Table> {
  const values: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(input)) {
    const path = (parent === undefined ? '' : `${parent}.`) + name.slice(0, 64);
    const field = Object.hasOwn(table, name) ? table[name] : undefined;
    if (field === undefined) {
      const reason = `unknown field ${JSON.stringify(name.slice(0, 64))}; valid fields are ${Object.keys(table).join(', ')}`;
      throw parent ? invalidSetting(path, reason) : new FieldError('invalid_request', path, reason);
    }
    if (value !== null && value !== undefined) values[name] = field.type.parse(value, path);
  }
  return values as DeclaredOf<Table>;
}

export type DeclaredOf<Table extends FieldTable> = {
  readonly [Name in keyof Table]?: ReturnType<Table[Name]['type']['parse']>;
};

export function withDefaults<Table extends FieldTable>(
  table: Table,
  declared: Fields,
): ValuesOf<Table> {
  return mapFields(
    table,
    (field, name) => declared[name] ?? field.default ?? null,
  ) as ValuesOf<Table>;
}

export function parseFields<Table extends FieldTable>(
  table: Table,
  input: Fields,
  parent?: string,
): ValuesOf<Table> {
  return withDefaults(table, parseDeclared(table, input, parent));
}

/** Applies {@link FieldType.compact} to valid input. */
export function compactFields(input: Fields, fieldOf: (name: string) => Field | undefined): Fields {
  return Object.fromEntries(
    Object.entries(input).map(([name, value]) => [
      name,
      fieldOf(name)?.type.compact?.(value) ?? value,
    ]),
  );
}

export function namesWhere<Row>(
  table: Readonly<Record<string, Row>>,
  test: (row: Row) => boolean,
): readonly string[] {
  return Object.entries(table).flatMap(([name, row]) => (test(row) ? name : []));
}

/** In the order of `names`, without undefined values. */
export function pickFields<Value>(
  fields: Readonly<Record<string, Value>>,
  names: readonly string[],
): Record<string, Value> {
  return Object.fromEntries(
    names.flatMap((name) => (fields[name] === undefined ? [] : [[name, fields[name]]])),
  );
}

export function mapFields<Table extends FieldTable, Result>(
  table: Table,
  map: (field: Field, name: keyof Table & string) => Result,
): Record<keyof Table, Result> {
  const results: Record<string, Result> = {};
  for (const name in table) results[name] = map(table[name] as Field, name);
  return results as Record<keyof Table, Result>;
}

/** The API form of a value: durations use their largest exact unit. */
export function formatValue({ type: { shape } }: Field, value: unknown): FormattedSetting {
  if (shape.kind === 'duration' && typeof value === 'number') return formatDuration(value);
  if (shape.kind === 'object' && isFields(value))
    return withoutUnset(shape.table, formatFields(shape.table, value));
  return (value ?? null) as FormattedSetting;
}

/** Omits the optional fields that are null. */
export function withoutUnset<Values extends Fields>(table: FieldTable, values: Values): Values {
  const set = Object.entries(values).filter(
    ([name, value]) => value !== null || !table[name]?.isOptional,
  );
  return Object.fromEntries(set) as Values;
}

export function formatFields<Table extends FieldTable>(
  table: Table,
  values: Readonly<Record<keyof Table, unknown>>,
): Record<keyof Table, FormattedSetting> {
  return mapFields(table, (field, name) => formatValue(field, values[name]));
}

export interface SettingDifference {
  /** A field path, such as `deduplication.cache_size`. */
  readonly field: string;
  readonly expected: FormattedSetting;
  readonly actual: FormattedSetting;
}

/** The first difference between two formatted sets of settings (SPEC T17). */
export function compareFields(
  requested: Fields,
  existing: Fields,
  prefix = '',
): SettingDifference | undefined {
  for (const name of Object.keys({ ...requested, ...existing })) {
    const [expected, actual] = [requested[name] ?? null, existing[name] ?? null];
    if (isFields(expected) && isFields(actual)) {
      const nested = compareFields(expected, actual, `${prefix}${name}.`);
      if (nested !== undefined) return nested;
    } else if (JSON.stringify(expected) !== JSON.stringify(actual)) {
      return { field: prefix + name, expected, actual };
    }
  }
  return undefined;
}

function checked<Value>(
  shape: FieldShape,
  constraint: string,
  accepts: (input: unknown) => boolean,
): FieldType<Value> {
  return {
    shape,
    parse(input, path) {
      if (accepts(input)) return input as Value;
      throw invalidSetting(path, `must be ${constraint}, not ${describeValue(input)}`);
    },
  };
}

function isWithin(value: unknown, { min, max = Number.POSITIVE_INFINITY }: Bounds): boolean {
  return typeof value === 'number' && value >= min && value <= max;
}

export const flagType = checked<boolean>(
  { kind: 'flag' },
  'true or false',
  (input) => typeof input === 'boolean',
);

export function integerType(bounds: Bounds): FieldType<number> {
  const constraint = `an integer from ${bounds.min} to ${bounds.max ?? '2^53 - 1'}`;
  return checked(
    { kind: 'integer', ...bounds },
    constraint,
    (input) => Number.isSafeInteger(input) && isWithin(input, bounds),
  );
}

/** A number of bytes, or text with a unit. */
export function sizeType({ min }: Pick<Bounds, 'min'>): FieldType<number> {
  const compact = (input: unknown): unknown =>
    typeof input === 'string' && /[a-z]$/i.test(input) ? (parseByteSize(input) ?? input) : input;
  return {
    shape: { kind: 'integer', min },
    compact,
    parse(input, path) {
      const bytes = compact(input);
      if (Number.isSafeInteger(bytes) && isWithin(bytes, { min })) return Number(bytes);
      throw invalidSetting(
        path,
        `must be an integer from ${min} to 2^53 - 1, or a size such as "1GB", not ${describeValue(input)}`,
      );
    },
  };
}

export function numberType(bounds: Required<Bounds>): FieldType<number> {
  const constraint = `a number from ${bounds.min} to ${bounds.max}`;
  return checked({ kind: 'number', ...bounds }, constraint, (input) => isWithin(input, bounds));
}

export function textType(bounds: Required<Bounds>): FieldType<string> {
  const constraint = `a string of ${bounds.min} to ${bounds.max} characters`;
  return checked(
    { kind: 'text', ...bounds },
    constraint,
    (input) => typeof input === 'string' && input.isWellFormed() && isWithin(input.length, bounds),
  );
}

export function enumType<const Value extends string>(values: readonly Value[]): FieldType<Value> {
  return checked({ kind: 'enum', values }, `one of ${values.join(', ')}`, (input) =>
    values.some((value) => value === input),
  );
}

export function durationType(
  bounds: Bounds,
  { caseSensitive = false, plausibleMs = 1_000, isDelay = false } = {},
): FieldType<number> {
  return {
    shape: { kind: 'duration', ...bounds, plausibleMs, isDelay },
    compact: (input) =>
      typeof input === 'string' && parseDuration(input).kind === 'ok'
        ? withUnitSymbols(input)
        : input,
    parse(input, path) {
      if (typeof input !== 'string' && typeof input !== 'number') {
        throw invalidSetting(path, 'must be a duration such as "30s", or an integer number of ms');
      }
      const parsed = parseDuration(input);
      if (parsed.kind === 'reject') throw invalidSetting(path, parsed.reason);
      const symbols = withUnitSymbols(String(input));
      if (caseSensitive && withCanonicalUnits(symbols) !== symbols) {
        throw invalidSetting(
          path,
          `units are case-sensitive; write ${describeValue(withCanonicalUnits(symbols))}, not ${describeValue(input)}`,
        );
      }
      if (isWithin(parsed.ms, bounds)) return parsed.ms;
      const most = bounds.max === undefined ? '' : ` and at most ${formatDuration(bounds.max)}`;
      throw invalidSetting(
        path,
        `must be at least ${formatDuration(bounds.min)}${most}, not ${describeDuration(input)}`,
      );
    },
  };
}

/** An object is replaced whole: its omitted fields take their defaults. */
export function objectType<Table extends FieldTable>(table: Table): FieldType<ValuesOf<Table>> {
  return {
    shape: { kind: 'object', table },
    compact: (input) => (isFields(input) ? compactFields(input, (name) => table[name]) : input),
    parse(input, path) {
      if (isFields(input)) return withoutUnset(table, parseFields(table, input, path));
      throw invalidSetting(
        path,
        `must be an object with the fields ${Object.keys(table).join(', ')}`,
      );
    },
  };
}

/** The HTTP layer supplies the schema of a custom field. */
export function customType<Value>(parse: FieldType<Value>['parse']): FieldType<Value> {
  return { shape: { kind: 'custom' }, parse };
}
