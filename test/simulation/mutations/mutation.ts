/** A source patch that introduces a bug, and the scenario that detects it. */
import type { Patch } from '../patches.ts';

export interface Mutation {
  readonly name: string;
  /** The behavior of the patched program. Completes the test title "a program that ...". */
  readonly what: string;
  readonly scenario: string;
  /** Uses the production limits, for bugs that the small limits hide. */
  readonly limits?: 'real';
  /** The simulation must detect the mutation within this many seeds, starting at 0. */
  readonly seedsMax: number;

  readonly patches: readonly Patch[];
}

/** Weakens one clause of a condition expression so that it is true for any existing item. */
export function always(file: string, clause: string, quote = ''): Patch {
  const find = `${quote}${clause}${quote}`;
  const loose = `(${clause} OR attribute_exists(#k))`;
  return { file, find, replace: `${quote}${loose}${quote}` };
}
