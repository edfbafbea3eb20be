/** Finds a field that would be stored, but that no reader with the schema would get (SPEC IN64). */
import { asFields, isFields } from '../../wire/fields.ts';
import { type Result, type Validation, validateStored } from './stored-dates.ts';

type Keys = readonly string[];

/** Yields inputs, as functions that make a new copy, and gets the validator's result for each. */
type Probes = Generator<() => unknown, string | undefined, Result>;

interface StoredPayload {
  /** A new copy at each call, because a validator may change its input. */
  parse(): unknown;
  /** The schema's output for the value that was given. */
  readonly output: unknown;
}

/** These bound the work for a schema that renames or reshapes its input. */
const SUSPECTS_MAX = 100;
const DEPTH_MAX = 64;

/** The path of the first such field. Synchronous if the validator is. */
export function findDroppedField(
  validator: { validate(value: unknown): Validation },
  payload: StoredPayload,
): string | undefined | Promise<string | undefined> {
  const probes = probesOf(payload);
  const run = (step: ReturnType<Probes['next']>): ReturnType<typeof findDroppedField> => {
    if (step.done) return step.value;
    const proceed = (settled: Result) => run(probes.next(settled));
    const result = orIssues(() => validateStored(validator, step.value(), step.value));
    return 'then' in result ? result.then(proceed) : proceed(result);
  };
  return run(probes.next());
}

/** A validator that throws on a changed field has read that field. */
function orIssues(validate: () => Validation): Validation {
  const rejected = (): Result => ({ issues: [] });
  try {
    const result = validate();
    return 'then' in result ? result.catch(rejected) : result;
  } catch {
    return rejected();
  }
}

/**
 * A transform may have renamed a field that the output lacks, and its value may equal a default. So a field counts as
 * dropped only if the output is the same both without it and with another value.
 */
function* probesOf({ parse, output }: StoredPayload): Probes {
  const suspects = new Map<string, Field[]>();
  for (const field of absentFields(parse(), output, { keys: [], path: 'json' })) {
    const fields = suspects.get(field.path) ?? [];
    suspects.set(field.path, fields);
    fields.push(field);
  }
  if (suspects.size === 0) return undefined;
  const whole = yield parse;
  for (const [path, fields] of [...suspects].slice(0, SUSPECTS_MAX)) {
    const edited = (edit: (parent: object, name: string) => void) => (): unknown => {
      const input = parse();
      for (const { keys, name } of fields) edit(valueAt(input, keys), name);
      return input;
    };
    const without = yield edited(Reflect.deleteProperty);
    if (!haveSameOutput(without, whole)) continue;
    const replaced = yield edited((parent, name) => Reflect.set(parent, name, [{ other: 1 }]));
    if (haveSameOutput(replaced, whole)) return path;
  }
  return undefined;
}

interface Field {
  /** They lead to the object that has the field. */
  readonly keys: Keys;
  readonly name: string;
  /** The elements of an array share the path `name[]`. */
  readonly path: string;
}

function* absentFields(
  input: unknown,
  output: unknown,
  { keys, path }: Omit<Field, 'name'>,
): Generator<Field> {
  if (keys.length === DEPTH_MAX) return;
  if (Array.isArray(input)) {
    if (!Array.isArray(output)) return;
    for (const [index, element] of input.entries())
      yield* absentFields(element, output[index], {
        keys: [...keys, String(index)],
        path: `${path}[]`,
      });
  } else if (isFields(input)) {
    const kept = asFields(output);
    for (const [name, value] of Object.entries(input)) {
      if (!Object.hasOwn(kept, name)) yield { keys, name, path: `${path}.${name}` };
      else
        yield* absentFields(value, kept[name], { keys: [...keys, name], path: `${path}.${name}` });
    }
  }
}

function valueAt(input: unknown, keys: Keys): object {
  return keys.reduce((parent, key) => asFields(parent[key]), asFields(input));
}

/** False if an output has no text form, as with a cycle. */
function haveSameOutput(one: Result, other: Result): boolean {
  try {
    return !one.issues && !other.issues && textOf(one.value) === textOf(other.value);
  } catch {
    return false;
  }
}

function textOf(output: unknown): string {
  return JSON.stringify(output, (_, value: unknown) => {
    if (typeof value === 'bigint') return String(value);
    return value instanceof Map || value instanceof Set ? [...value] : value;
  });
}
