/** Breaks the eviction of publishers from the tail (PROTOCOL R9). */
import { always, type Mutation } from './mutation.ts';

const SIDE = 'lib/stores/aws/publish/publisher-side.ts';

export const PUBLISHER_MUTATIONS: readonly Mutation[] = [
  {
    name: 'evict-changed-entry',
    what: 'evicts publisher entries that changed after they were copied',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [
      {
        file: SIDE,
        find: `\`\${path} = :entry\${index}\``,
        replace: `\`(\${path} = :entry\${index} OR attribute_exists(#k))\``,
      },
    ],
  },
  {
    name: 'evict-tail-first',
    what: 'removes publisher entries from the tail before copying them',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [
      {
        file: SIDE,
        find: '  const isWritten = await table.put(',
        replace: `  await table.update(leave(stream, version, leaving), 'hint');
  const isWritten = await table.put(`,
      },
    ],
  },
  {
    name: 'evict-over-other',
    what: 'overwrites a concurrent update of the side item',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [always(SIDE, '#v = :read', "'")],
  },
  {
    name: 'evict-first-over-other',
    what: 'overwrites a concurrently created side item',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [
      {
        file: SIDE,
        find: `? { condition: 'attribute_not_exists(#k)',`,
        replace: '? {',
      },
    ],
  },
  {
    name: 'evict-after-refusal',
    what: 'removes publisher entries after their copy failed with a conflict',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [{ file: SIDE, find: `if (isWritten.kind === 'conflict') return;`, replace: '' }],
  },
];
