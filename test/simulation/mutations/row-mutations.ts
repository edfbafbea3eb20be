/** Breaks the reading and caching of delivery rows (PROTOCOL R15). */
import type { Mutation } from './mutation.ts';

const LOOK = 'test/simulation/scenarios/group.ts';
const OPEN_ROWS = 'lib/services/groups/open-rows.ts';
const UPDATE = 'lib/stores/aws/groups/group-update.ts';
const ROWS = "{ kind: 'open', from: 0, limit: 1_000 }";

export const ROW_MUTATIONS: readonly Mutation[] = [
  {
    name: 'rows-noted-by-none',
    what: 'revalidates cached rows after a change that wrote none, missing a concurrent row change',
    scenario: 'grouping',
    seedsMax: 1_500,
    patches: [{ file: OPEN_ROWS, find: ' || rows.length === 0', replace: '' }],
  },
  {
    name: 'rows-read-first',
    what: 'reads the delivery rows before the group state',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [
      {
        file: LOOK,
        find: '  const stored = await groups.load(streamId, name);\n',
        replace: `  const early = await groups.rows(group.key, ${ROWS});\n  const stored = await groups.load(streamId, name);\n`,
      },
      { file: LOOK, find: 'await service.openRows.of(stored)', replace: 'early' },
    ],
  },
  {
    name: 'rows-uncounted',
    what: 'increments the rows version only when the group structure also changes',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: UPDATE,
        find: 'if (rows.length > 0) builder',
        replace: 'if (structure && rows.length > 0) builder',
      },
    ],
  },
  {
    name: 'rows-as-known',
    what: 'uses cached rows without checking the rows version',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [{ file: OPEN_ROWS, find: ' && cached.rowsVersion === rowsVersion', replace: '' }],
  },
  {
    name: 'rows-noted-anyway',
    what: 'revalidates cached rows after its own change despite intervening changes',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [
      {
        file: OPEN_ROWS,
        find: 'rowsVersion !== cached.rowsVersion + 1',
        replace: 'rowsVersion <= cached.rowsVersion',
      },
    ],
  },
];
