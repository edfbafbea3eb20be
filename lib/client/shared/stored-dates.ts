/** Validates stored JSON, in which a `Date` is text. The validator's issues show which texts were dates (SPEC LR12). */
import { asFields } from '../../wire/fields.ts';

export type Validation = Result | Promise<Result>;

export interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

export type Result<Output = unknown> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] };

/** Yields inputs, and gets the validator's result for each. */
type Attempts = Generator<unknown, Result, Result>;

interface Place {
  readonly path: string;
  /** The nearest field name, which the elements of an array share. */
  readonly field: string;
  readonly depth: number;
  readonly parent?: Place;
}

const ROOT: Place = { path: '', field: '', depth: 0 };
const DATE_TEXT = /^(?:\d{4}|[+-]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;

/** These bound the work for an invalid message. */
const DEPTH_MAX = 64;
const ROUNDS_MAX = 4;
const COMBINATIONS_MAX = 16;

export function keysOf({ path = [] }: Issue): string[] {
  return Array.from(path, (step) => String(typeof step === 'object' ? step.key : step));
}

/** Synchronous if the validator is. Each retry calls `parse`, because a validator may change its input. */
export function validateStored(
  validator: { validate(value: unknown): Validation },
  input: unknown,
  parse: () => unknown,
): Validation {
  const attempts = attemptsOf(input, parse, asFields(validator)['vendor'] === 'arktype');
  const run = (step: IteratorResult<unknown, Result>): Validation => {
    if (step.done) return step.value;
    const result = validator.validate(step.value);
    const proceed = (settled: Result) => run(attempts.next(settled));
    return 'then' in result ? result.then(proceed) : proceed(result);
  };
  return run(attempts.next());
}

/** ArkType can choose a union's branch by a date's type, and then it `blamesSiblings` of that date. */
function* attemptsOf(input: unknown, parse: () => unknown, blamesSiblings: boolean): Attempts {
  const restored = new Set<string>();
  const restoring = (isChosen?: (place: Place) => boolean) =>
    withDates(parse(), ROOT, (place) => restored.has(place.path) || isChosen?.(place));
  let result = yield input;
  for (let round = 0; result.issues; round++) {
    const keys = result.issues.map(keysOf);
    const faults = new Set(keys.map(pathOf));
    const scopes = blamesSiblings ? new Set(keys.map((one) => pathOf(one.slice(0, -1)))) : faults;
    const suspects: Place[] = [];
    withDates(parse(), ROOT, (place) => {
      if (!restored.has(place.path) && isWithin(place, scopes)) suspects.push(place);
      return false;
    });
    const named = suspects.filter(({ path }) => faults.has(path));
    if (named.length === 0 || round === ROUNDS_MAX) {
      const inScope = (fields: ReadonlySet<string>) =>
        restoring((place) => fields.has(place.field) && isWithin(place, scopes));
      const scoped = yield* combinationsOf(suspects, inScope, result);
      if (!scoped.issues || scopes.has(ROOT.path)) return scoped;
      // A validator that stops at its first issue names only one element of an array.
      const anywhere = (fields: ReadonlySet<string>) => restoring(({ field }) => fields.has(field));
      return yield* combinationsOf(suspects, anywhere, result);
    }
    for (const { path } of named) restored.add(path);
    result = yield restoring();
  }
  return result;
}

/** The issue of a union names only the whole object, so this tries combinations of its fields, all of them first. */
function* combinationsOf(
  suspects: readonly Place[],
  restoring: (fields: ReadonlySet<string>) => unknown,
  failure: Result,
): Attempts {
  const fields = [...new Set(suspects.map(({ field }) => field))];
  const count = Math.min(2 ** fields.length - 1, COMBINATIONS_MAX);
  for (let omittedBits = 0; omittedBits < count; omittedBits++) {
    const chosen = fields.filter((_, index) => (omittedBits & (2 ** index)) === 0);
    const result = yield restoring(new Set(chosen));
    if (!result.issues) return result;
  }
  return failure;
}

function pathOf(keys: readonly string[]): string {
  return keys.map(pathStep).join('');
}

function pathStep(key: string): string {
  return JSON.stringify(key);
}

function isWithin(place: Place | undefined, paths: ReadonlySet<string>): boolean {
  return place !== undefined && (paths.has(place.path) || isWithin(place.parent, paths));
}

/** Replaces, in place, the chosen texts among those that have exactly the JSON form of a `Date`. */
function withDates(
  value: unknown,
  place: Place,
  isChosen: (place: Place) => boolean | undefined,
): unknown {
  if (typeof value === 'string' && DATE_TEXT.test(value)) {
    // biome-ignore lint/style/noRestrictedGlobals: it parses, and reads no clock.
    const date = new Date(value);
    return date.toJSON() === value && isChosen(place) ? date : value;
  }
  if (typeof value !== 'object' || value === null || place.depth === DEPTH_MAX) return value;
  for (const [key, child] of Object.entries(value)) {
    const path = place.path + pathStep(key);
    const field = Array.isArray(value) ? place.field : key;
    const inner = { path, field, depth: place.depth + 1, parent: place };
    Reflect.set(value, key, withDates(child, inner, isChosen));
  }
  return value;
}
