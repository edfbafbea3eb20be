/** Finds the conditions of a valid filter that do not select what their author probably meant (SPEC F12). */
import type { FilterPart } from './filter.ts';

export interface FilterWarning {
  readonly code: string;
  readonly field: string;
  /** Starts with `field`. */
  readonly message: string;
}

export interface PlacedPart {
  readonly part: FilterPart;
  readonly path: string;
}

const LIST_ADVICE = 'to accept several values of a header, list them, as in {"type": ["a", "b"]}';

function neverMatches(field: string, problem: string): FilterWarning {
  return { code: 'filter_never_matches', field, message: `${field} ${problem}` };
}

export function notComparable(path: string): FilterWarning {
  return neverMatches(
    path,
    'compares a header with an object or a nested list and never matches; use a string, number or boolean, a list of those, or one of geo-within-radius, geo-bbox and geo-polygon',
  );
}

export function emptyList(path: string): FilterWarning {
  return neverMatches(path, 'is an empty list and never matches; add a value, or remove the field');
}

/** For `match: all`: the first condition that leaves its header no possible value. */
export function contradiction(parts: readonly PlacedPart[]): FilterWarning | undefined {
  const possible = new Map<string, ReadonlySet<string>>();
  for (const { part, path } of parts) {
    if (part.kind !== 'header' || part.texts.length === 0) continue;
    const earlier = possible.get(part.name);
    const remaining = part.texts.filter((text) => earlier?.has(text) ?? true);
    if (remaining.length === 0)
      return neverMatches(
        path,
        `contradicts an earlier condition on that header, and a message must match both; ${LIST_ADVICE}`,
      );
    possible.set(part.name, new Set(remaining));
  }
  return undefined;
}

/** For `match: any`, and an object with several conditions that stands beside other filters. */
export function nestingIgnored(field: string): FilterWarning {
  return {
    code: 'filter_nesting_ignored',
    field,
    message: `${field} has several conditions, but with match any each of them alone selects a message; to require them together, use one object with match all; ${LIST_ADVICE}`,
  };
}
