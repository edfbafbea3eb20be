/** Finds a field that would be stored, but that no reader with the schema would get (SPEC IN64). */
import { asFields, isFields } from '../../wire/fields.ts';
import { type Result, type Validation, validateStored } from './stored-dates.ts';

type Keys = readonly string[];

/** Yields inputs, as functions that make a new copy, and gets the validator's result for each. */
type Probes<Finding> = Generator<() => unknown, Finding, Result>;

/** Whether the output is another one if these fields are edited. */
type Comparison = (fields: readonly Field[], edit: Edit) => Probes<boolean>;
type Edit = (parent: object, name: string) => void;

/** The fields of one object that the output lacks, by path. */
type Siblings = ReadonlyMap<string, readonly Field[]>;

interface StoredPayload {
  /** A new copy at each call, because a validator may change its input. */
  parse(): unknown;
  /** The schema's output for the value that was given. */
  readonly output: unknown;
}

/** These bound the work for a schema that renames or reshapes its input. */
const SUSPECTS_MAX = 100;
const DEPTH_MAX = 64;
/** A random default then passes for the effect of a probe about once in 100,000 publishes, at the worst odds. */
const PROBE_RUNS = 4;
const WHOLE_RUNS = 32;

const remove: Edit = Reflect.deleteProperty;

function replaceWith(value: unknown): Edit {
  return (parent, name) => Reflect.set(parent, name, structuredClone(value));
}

/** The path of the first such field. Synchronous if the validator is. */
export function findDroppedField(
  validator: { validate(value: unknown): Validation },
  payload: StoredPayload,
): string | undefined | Promise<string | undefined> {
  const probes = probesOf(payload);
  const run = (first: ReturnType<typeof probes.next>): ReturnType<typeof findDroppedField> => {
    let step = first;
    while (!step.done) {
      const input = step.value;
      const result = orIssues(() => validateStored(validator, input(), input));
      if ('then' in result) return result.then((settled) => run(probes.next(settled)));
      step = probes.next(result);
    }
    return step.value;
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
function* probesOf({ parse, output }: StoredPayload): Probes<string | undefined> {
  const suspects = suspectsOf(parse(), output);
  if (suspects.size === 0) return undefined;
  const changes = comparisonWith(leavesOf(yield parse), parse);
  const open: string[] = [];
  let examined = 0;
  for (const [parent, siblings] of suspects) {
    if (open.some((path) => isWithin(parent, path))) continue;
    const found = yield* examine(siblings, changes, SUSPECTS_MAX - examined);
    examined += siblings.size;
    if (found.dropped !== undefined || examined >= SUSPECTS_MAX) return found.dropped;
    open.push(...found.open);
  }
  return undefined;
}

interface Examined {
  readonly dropped: string | undefined;
  /** The schema takes any value in these fields, and so declares all that is within them. */
  readonly open: readonly string[];
}

function* examine(siblings: Siblings, changes: Comparison, limit: number): Probes<Examined> {
  const [idle, open]: [string[], string[]] = [[], []];
  const undecided = new Map(siblings);
  for (const [path, fields] of [...siblings].slice(0, limit)) {
    const isValueRead = yield* changes(fields, replaceWith([{ other: 1 }]));
    if (isValueRead || (yield* changes(fields, remove))) undecided.delete(path);
    else idle.push(path);
    // Some validators take an array for an object.
    if (!isValueRead && !(yield* changes(fields, replaceWith('other')))) open.push(path);
  }
  return { dropped: yield* droppedAmong(idle, undecided, changes), open };
}

function isWithin(path: string, outer: string): boolean {
  return `${path}.`.startsWith(`${outer}.`) || path.startsWith(`${outer}[]`);
}

/**
 * Fields without an effect of their own can stand in for each other, as the entries of a record that must not be empty.
 * If one of them is enough for the output, a field that is not enough has no part in that.
 */
function* droppedAmong(
  idle: readonly string[],
  siblings: Siblings,
  changes: Comparison,
): Probes<string | undefined> {
  const allBut = (kept?: string): readonly Field[] =>
    [...siblings].flatMap(([path, fields]) => (path === kept ? [] : fields));
  if (idle.length === 0 || !(yield* changes(allBut(), remove))) return idle[0];
  const insufficient: string[] = [];
  for (const path of idle) if (yield* changes(allBut(path), remove)) insufficient.push(path);
  return insufficient.length < idle.length ? insufficient[0] : undefined;
}

/**
 * Output can vary by itself, as a random default or the time does. So a leaf counts as changed only if it differs in
 * every run of the probe, and in no run of the whole input, of which one follows the probe.
 */
function comparisonWith(whole: Leaves | undefined, parse: () => unknown): Comparison {
  const varying = new Set<string>();
  let wholeRuns = 0;
  return function* (fields, edit) {
    const edited = (): unknown => {
      const input = parse();
      for (const { keys, name } of fields) edit(valueAt(input, keys), name);
      return input;
    };
    let changed: ReadonlySet<string> | undefined;
    for (let run = 0; run < PROBE_RUNS; run++) {
      const leaves = differences(whole, leavesOf(yield edited));
      if (leaves === undefined) return true;
      changed = new Set(
        leaves.filter((leaf) => !varying.has(leaf) && changed?.has(leaf) !== false),
      );
      if (changed.size === 0) return false;
    }
    do {
      for (const leaf of differences(whole, leavesOf(yield parse)) ?? []) varying.add(leaf);
    } while (++wholeRuns < WHOLE_RUNS);
    return [...(changed ?? [])].some((leaf) => !varying.has(leaf));
  };
}

/** By the path of their object, the outermost first. */
function suspectsOf(input: unknown, output: unknown): ReadonlyMap<string, Siblings> {
  const absent = [...absentFields(input, output, { keys: [], path: 'json' })];
  const suspects = new Map<string, Map<string, Field[]>>();
  for (const field of absent.sort((one, other) => one.keys.length - other.keys.length)) {
    const parent = field.path.slice(0, -`.${field.name}`.length);
    const siblings = suspects.get(parent) ?? new Map<string, Field[]>();
    const fields = siblings.get(field.path) ?? [];
    suspects.set(parent, siblings.set(field.path, fields));
    fields.push(field);
  }
  return suspects;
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
