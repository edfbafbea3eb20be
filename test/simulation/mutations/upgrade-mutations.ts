/** Breaks the upgrade of a table's layout (PROTOCOL R27). */
import type { Mutation } from './mutation.ts';

const LAYOUT = 'lib/stores/aws/shared/table-layout.ts';
const common = { scenario: 'upgrading', seedsMax: 1_000 };
const change = (find: string, replace: string, file = LAYOUT) => [{ file, find, replace }];

export const UPGRADE_MUTATIONS: readonly Mutation[] = [
  {
    ...common,
    name: 'raise-on-first-use',
    what: 'raises the layout when a newer build first uses the table',
    patches: change(
      '    requireUsableLayout(item,',
      '    await upgradeLayout(table, clock);\n    requireUsableLayout(item,',
    ),
  },
  {
    ...common,
    name: 'serve-older',
    what: 'serves a table that has not been upgraded',
    patches: change('if (needsUpgrade(state))', 'if (false)'),
  },
  {
    ...common,
    name: 'layout-1-as-new',
    what: 'mistakes a table of layout 1 for a new one',
    patches: change('pages.every(', 'pages.some('),
  },
  {
    ...common,
    name: 'new-over-older',
    what: 'raises an empty table that an older build has just started to use',
    patches: change("condition: 'attribute_not_exists(#v)',", ''),
  },
  {
    ...common,
    name: 'write-during-wait',
    what: 'writes new structures before the wait of an upgrade ends',
    patches: change('clock.nowMs() >= writableAtMs', 'true'),
  },
  {
    ...common,
    name: 'wait-without-margin',
    what: 'waits for older instances without allowing for clock errors',
    patches: change('2 * RECHECK_MS', 'RECHECK_MS'),
  },
  {
    ...common,
    name: 'write-when-interrupted',
    what: 'writes new structures after an interrupted upgrade',
    patches: change('return { ...state, writable };', 'return state;'),
  },
  {
    ...common,
    name: 'wait-before-raise',
    what: 'starts the wait before older instances can see the new layout',
    patches: [
      ...change('REMOVE #t', ', #t = :at'),
      ...change(
        "':writable': numberValue(writable),",
        "':writable': numberValue(writable), ':at': numberValue(clock.nowMs() + UPGRADE_WAIT_MS),",
      ),
    ],
  },
  {
    ...common,
    name: 'refuse-from-cache',
    what: 'keeps refusing a table for five minutes after its wait',
    patches: change('        checkedMs = Number.NEGATIVE_INFINITY;', ''),
  },
];
