/** Breaks the return of dead letters to their group (PROTOCOL R31). */
import type { Mutation } from './mutation.ts';

const RETURN = 'lib/services/dead-letters/return-to-group.ts';
const CHANGE = 'lib/stores/aws/groups/change-group.ts';

export const RETURN_MUTATIONS: readonly Mutation[] = [
  {
    name: 'return-ignores-receipt',
    what: 'applies a plan to a group twice',
    scenario: 'returning',
    seedsMax: 300,
    patches: [{ file: RETURN, find: 'known?.firstId === own.firstId', replace: 'false' }],
  },
  {
    name: 'return-of-closed-plan',
    what: 'applies a plan whose receipt a later one has replaced',
    scenario: 'race-returns',
    seedsMax: 1_000,
    patches: [{ file: RETURN, find: '!(await isOpen(components, own))', replace: 'false' }],
  },
  {
    name: 'return-despite-trim',
    what: 'returns a message although the first offset has moved',
    scenario: 'race-returns',
    seedsMax: 1_000,
    patches: [
      {
        file: CHANGE,
        find: 'bumpGroupsVersion(stream, first)',
        replace: 'bumpGroupsVersion(stream)',
      },
    ],
  },
  {
    name: 'return-untracked-in-tail',
    what: 'lets retention see the tail of a return without its rows',
    scenario: 'race-returns',
    seedsMax: 2_000,
    patches: [
      {
        file: 'lib/stores/aws/shared/transaction-visibility.ts',
        find: 'withEntry(second, entry)',
        replace: "{ ...second, kind: 'update' }",
      },
    ],
  },
];
