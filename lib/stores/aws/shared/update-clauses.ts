/**
 * Builds one conditional update from parts, so that each rule can state its change, its condition
 * and its values together.
 */
import type { Attribute, ItemKey } from './table.ts';

/** A part of an update. */
export interface Clauses {
  readonly set?: readonly string[];
  readonly remove?: readonly string[];
  readonly conditions?: readonly string[];
  readonly names?: { readonly [alias: string]: string };
  readonly values?: { readonly [placeholder: string]: Attribute };
}

/** Joins parts in order. */
export function joinClauses(parts: readonly Clauses[]): Required<Clauses> {
  const [set, remove, conditions]: [string[], string[], string[]] = [[], [], []];
  const [names, values] = [{}, {}];
  for (const part of parts) {
    if (part.set) set.push(...part.set);
    if (part.remove) remove.push(...part.remove);
    if (part.conditions) conditions.push(...part.conditions);
    Object.assign(names, part.names);
    Object.assign(values, part.values);
  }
  return { set, remove, conditions, names, values };
}

/** The request that applies all parts if all their conditions hold. */
export function updateOf(key: ItemKey, parts: readonly Clauses[]) {
  const { set, remove, conditions, names, values } = joinClauses(parts);
  const update = `SET ${set.join(', ')}${remove.length > 0 ? ` REMOVE ${remove.join(', ')}` : ''}`;
  return { key, update, condition: conditions.join(' AND '), names, values };
}
