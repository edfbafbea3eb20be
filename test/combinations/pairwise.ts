/** Builds a small set of valid rows in which every valid pair of values occurs. */
import type { Chance } from '../simulation/chance.ts';

export type Row = Readonly<Record<string, unknown>>;

export interface Space {
  /** The values of each factor. Null leaves it unset. */
  readonly factors: Readonly<Record<string, readonly unknown[]>>;
  /** Why the row is invalid, with omitted factors unset. */
  errorOf(row: Row): string | undefined;
}

export function pick<Value>(chance: Chance, values: readonly Value[]): Value {
  return values[chance.below(values.length)];
}

export function includes(row: Row, part: Row): boolean {
  return Object.keys(part).every((name) => row[name] === part[name]);
}

export function choicesOf({ factors }: Space): Row[] {
  return Object.entries(factors).flatMap(([name, values]) =>
    values.map((value) => ({ [name]: value })),
  );
}

/** Adds the values that the row depends on. Undefined if no addition makes it valid. */
function completed(space: Space, row: Row): Row | undefined {
  const error = space.errorOf(row);
  if (error === undefined) return row;
  return choicesOf(space)
    .values()
    .filter((choice) =>
      Object.entries(choice).every(([name, value]) => value !== null && !(name in row)),
    )
    .map((choice) => ({ ...choice, ...row }))
    .filter((larger) => space.errorOf(larger) !== error)
    .map((larger) => completed(space, larger))
    .find(Boolean);
}

export function validPairs(space: Space): Row[] {
  const choices = choicesOf(space);
  return choices
    .flatMap((first, at) => choices.slice(at + 1).map((second) => ({ ...first, ...second })))
    .filter((pair) => Object.keys(pair).length === 2 && completed(space, pair));
}

/** Each row starts with a missing pair. Every other factor takes the first value that adds the most missing pairs. */
export function pairwiseRows(space: Space, chance: Chance): Row[] {
  const rows: Row[] = [];
  for (let missing = validPairs(space); missing.length > 0;) {
    let row = completed(space, pick(chance, missing));
    for (const [name, values] of Object.entries(space.factors)) {
      if (name in row) continue;
      const own = missing.filter((pair) => name in pair);
      const gain = (one: Row) => own.filter((pair) => includes(one, pair)).length;
      [row] = values
        .flatMap((value) => completed(space, { ...row, [name]: value }) ?? [])
        .sort((a, b) => gain(b) - gain(a));
    }
    rows.push(row);
    missing = missing.filter((pair) => !includes(row, pair));
  }
  return rows;
}
