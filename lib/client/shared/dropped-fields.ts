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
 * dropped only if the output is the same both without it and with another value. Output that varies by itself, such as
 * a random default or the time, differs between the runs before and after the probes, and is not compared.
 */
function* probesOf({ parse, output }: StoredPayload): Probes {
  const suspects = suspectsOf(parse(), output);
  if (suspects.length === 0) return undefined;
  const whole = leavesOf(yield parse);
  const effects = new Map<string, readonly string[]>();
  for (const [path, fields] of suspects) {
    const edited = (edit: (parent: object, name: string) => void) => (): unknown => {
      const input = parse();
      for (const { keys, name } of fields) edit(valueAt(input, keys), name);
      return input;
    };
    const without = differences(whole, leavesOf(yield edited(Reflect.deleteProperty)));
    if (without === undefined) continue;
    const other = yield edited((parent, name) => Reflect.set(parent, name, [{ other: 1 }]));
    const replaced = differences(whole, leavesOf(other));
    if (replaced !== undefined) effects.set(path, [...without, ...replaced]);
  }
  if (effects.size === 0) return undefined;
  const varying = new Set(differences(whole, leavesOf(yield parse)));
  return [...effects].find(([, changed]) => changed.every((leaf) => varying.has(leaf)))?.[0];
}

/** By path, the outermost first. */
function suspectsOf(input: unknown, output: unknown): readonly [string, readonly Field[]][] {
  const absent = [...absentFields(input, output, { keys: [], path: 'json' })];
  const suspects = new Map<string, Field[]>();
  for (const field of absent.sort((one, other) => one.keys.length - other.keys.length)) {
    const fields = suspects.get(field.path) ?? [];
    suspects.set(field.path, fields);
    fields.push(field);
  }
  return [...suspects].slice(0, SUSPECTS_MAX);
}

interface Field {
  /** They lead to the object that has the field. */
  readonly keys: Keys;
  readonly name: string;
  /** The elements of an array share the path `name[]`. */
  readonly path: string;
}

/** Also those within an absent field, because a transform may read only a part of it. */
function* absentFields(
  input: unknown,
  output: unknown,
  { keys, path }: Omit<Field, 'name'>,
): Generator<Field> {
  if (keys.length === DEPTH_MAX) return;
  if (Array.isArray(input)) {
    const kept: readonly unknown[] = Array.isArray(output) ? output : [];
    for (const [index, element] of input.entries())
      yield* absentFields(element, kept[index], {
        keys: [...keys, String(index)],
        path: `${path}[]`,
      });
  } else if (isFields(input)) {
    const kept = asFields(output);
    for (const [name, value] of Object.entries(input)) {
      const isKept = Object.hasOwn(kept, name);
      const place = { keys: [...keys, name], path: `${path}.${name}` };
      if (!isKept) yield { keys, name, path: place.path };
      yield* absentFields(value, isKept ? kept[name] : undefined, place);
    }
  }
}

function valueAt(input: unknown, keys: Keys): object {
  return keys.reduce((parent, key) => asFields(parent[key]), asFields(input));
}

/** The text of each value in an output that has no members, by its keys. */
type Leaves = ReadonlyMap<string, string>;

/** Undefined if the input was refused, or the output has no text form, as with a cycle. */
function leavesOf(result: Result): Leaves | undefined {
  if (result.issues) return undefined;
  const leaves = new Map<string, string>();
  const add = (value: unknown, place: string): void => {
    const members = typeof value === 'object' && value !== null ? Object.entries(value) : [];
    if (members.length === 0) leaves.set(place, JSON.stringify(value));
    for (const [key, member] of members) add(member, place + JSON.stringify(key));
  };
  try {
    add(JSON.parse(textOf([result.value])), '');
    return leaves;
  } catch {
    return undefined;
  }
}

/** The leaves that differ. Undefined unless there are two outputs. */
function differences(one: Leaves | undefined, other: Leaves | undefined): string[] | undefined {
  if (one === undefined || other === undefined) return undefined;
  return [...one.keys(), ...other.keys()].filter((leaf) => one.get(leaf) !== other.get(leaf));
}

function textOf(output: unknown): string {
  return JSON.stringify(output, (_, value: unknown) => {
    if (typeof value === 'bigint') return String(value);
    return value instanceof Map || value instanceof Set ? [...value] : value;
  });
}
