/** Breaks the atomic creation and deletion of super streams and their partitions (PROTOCOL R19). */
import type { Mutation } from './mutation.ts';

const CREATE = 'lib/stores/aws/super-streams/create-super-stream.ts';
const REMOVE = 'lib/stores/aws/super-streams/remove-super-stream.ts';
const KNOWN = 'lib/stores/aws/super-streams/super-stream-cache.ts';
const ANY_STATE = '(#i = :id AND #g = :state) OR attribute_exists(#k)';

export const PARTITION_MUTATIONS: readonly Mutation[] = [
  {
    name: 'partitions-of-what-failed',
    what: 'creates partitions of an abandoned super stream',
    scenario: 'dividing',
    seedsMax: 1_000,
    patches: [
      {
        file: CREATE,
        find: "...inState(entry, 'creating') } as const",
        replace: `...inState(entry, 'creating'), condition: '${ANY_STATE}' } as const`,
      },
    ],
  },
  {
    name: 'shown-whatever-became',
    what: 'exposes a super stream that was concurrently abandoned or deleted',
    scenario: 'dividing',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/super-streams/super-stream-item.ts',
        find: 'const held = inState(entry, from);',
        replace: `const held = { ...inState(entry, from), condition: '${ANY_STATE}' };`,
      },
    ],
  },
  {
    name: 'record-goes-early',
    what: 'frees the names of a super stream while partitions remain',
    scenario: 'dividing',
    seedsMax: 1_000,
    patches: [
      { file: REMOVE, find: 'if (failures.size > 0) {', replace: 'if (failures.size < 0) {' },
    ],
  },
  {
    name: 'creation-not-swept',
    what: 'schedules no cleanup for an interrupted creation',
    scenario: 'dividing',
    seedsMax: 300,
    patches: [
      {
        file: CREATE,
        find: 'transactWithSweep(context, entry, put)',
        replace: 'context.table.transact([put], transactionToken(context))',
      },
    ],
  },
  {
    name: 'deletion-not-swept',
    what: 'schedules no cleanup for an interrupted deletion',
    scenario: 'dividing',
    seedsMax: 2_000,
    patches: [
      {
        file: REMOVE,
        find: "transactWithSweep(context, entry, { kind: 'update', ...change })",
        replace: "context.table.update(change, 'hint')",
      },
    ],
  },
  {
    name: 'partitions-not-hidden',
    what: 'exposes partitions before all of them exist',
    scenario: 'dividing',
    seedsMax: 300,
    patches: [
      {
        file: KNOWN,
        find: 'if (this.#shown.has(owner)) return true;',
        replace: 'if (owner !== undefined) return true;',
      },
    ],
  },
];
