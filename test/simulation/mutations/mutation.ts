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

/** Writes the steps of a commit for which `condition` holds one by one, after its transaction. */
export function afterTransaction(condition: string): readonly Patch[] {
  const file = 'lib/stores/aws/publish/commit-transaction.ts';
  const isLate = `(({ step, claim }) => ${condition})`;
  return [
    {
      file,
      find: '...steps.others.map(',
      replace: `...steps.others.filter((one) => !${isLate}(one)).map(`,
    },
    {
      file,
      find: "if (result.kind === 'done') return undefined;",
      replace: `if (result.kind === 'done') {
        for (const { step } of steps.others.filter(${isLate})) await context.table[step.kind](step, 'hint');
        return undefined;
      }`,
    },
  ];
}
