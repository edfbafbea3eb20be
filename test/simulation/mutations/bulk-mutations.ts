/** Breaks bulks, their ranges in a plan, and the cutoff (PROTOCOL R12b, R12d, R12e). */
import type { Mutation } from './mutation.ts';

const BULK = 'lib/stores/aws/delayed/bulk-item.ts';
const CANCEL = 'lib/stores/aws/delayed/cancel-delayed.ts';
const CHOOSE = 'lib/stores/aws/delayed/choose-plan.ts';
const CUTOFF = 'lib/stores/aws/delayed/cutoff-item.ts';
const EXECUTE = 'lib/stores/aws/delayed/execute-plan.ts';
const LIST = 'lib/stores/aws/delayed/list-due.ts';
const SHARD = 'lib/stores/aws/delayed/shard-item.ts';

export const BULK_MUTATIONS: readonly Mutation[] = [
  {
    name: 'cutoff-not-raised',
    what: 'lists due messages without raising the cutoff',
    scenario: 'cancelling-late',
    seedsMax: 1_000,
    patches: [{ file: CHOOSE, find: 'if (nowMs > this.#cutoffMs)', replace: 'if (false)' }],
  },
  {
    name: 'cutoff-not-awaited',
    what: 'lists a message whose cancellation by the cutoff has not committed',
    scenario: 'cancelling-late',
    seedsMax: 1_000,
    patches: [{ file: CUTOFF, find: 'await awaitTracked(context, item);', replace: '' }],
  },
  {
    name: 'cutoff-copy-skipped',
    what: 'raises only some copies of the cutoff',
    scenario: 'cancelling-late',
    seedsMax: 1_000,
    patches: [
      { file: CUTOFF, find: 'cutoffKeys(shard).map(', replace: 'cutoffKeys(shard).slice(1).map(' },
    ],
  },
  {
    name: 'cutoff-lowered',
    what: 'lets a slow clock lower the cutoff',
    scenario: 'cancelling-late',
    seedsMax: 1_000,
    patches: [{ file: CUTOFF, find: 'condition: IS_BELOW_ID, values };', replace: 'values };' }],
  },
  {
    name: 'cancel-in-range',
    what: 'cancels a message that an open plan covers without naming it',
    scenario: 'cancelling-late',
    seedsMax: 1_000,
    patches: [
      { file: SHARD, find: `\${SHARD.lastId} >= :text`, replace: `\${SHARD.lastId} = :text` },
    ],
  },
  {
    name: 'range-uncounted',
    what: 'takes the named messages of a plan for all of them',
    scenario: 'delaying-bulks',
    seedsMax: 1_000,
    patches: [
      {
        file: EXECUTE,
        find: 'timers.length < plan.count',
        replace: 'timers.length < plan.ids.length',
      },
    ],
  },
  {
    name: 'range-outlives-plan',
    what: 'keeps the count of a plan for the next one',
    scenario: 'delaying-bulks',
    seedsMax: 1_000,
    patches: [
      { file: SHARD, find: 'SHARD.fanOut, SHARD.lastId, SHARD.count', replace: 'SHARD.fanOut' },
    ],
  },
  {
    name: 'range-removes-all',
    what: 'removes the later messages of a bulk with the released ones',
    scenario: 'delaying-bulks',
    seedsMax: 1_000,
    patches: [
      {
        file: EXECUTE,
        find: '(index) => index.through(lastIdOf(plan))',
        replace: "(index) => index.through('g')",
      },
    ],
  },
  {
    name: 'bulk-overwritten',
    what: 'advances a bulk that has changed since it was read',
    scenario: 'cancelling-late',
    seedsMax: 1_000,
    patches: [
      {
        file: BULK,
        find: "AND #f = :pointer'",
        replace: "AND #f = :pointer OR attribute_exists(#k)'",
      },
    ],
  },
  {
    name: 'bulk-half-advanced',
    what: 'advances only half of its bulks after a conflict',
    scenario: 'cancelling-many',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/delayed/remove-from-bulks.ts',
        find: 'return await removeReleased(context, keys.slice(middle), removal);',
        replace: 'return;',
      },
    ],
  },
  {
    name: 'listed-past-unread',
    what: 'takes messages of a bulk that sort after an item that it left out',
    scenario: 'delaying-bulks',
    seedsMax: 1_000,
    patches: [{ file: LIST, find: 'end: excess.id', replace: 'end: list.end' }],
  },
  {
    name: 'round-skips-only-bulks',
    what: 'releases the single messages of a target whose bulks it skips',
    scenario: 'delaying-bulks',
    seedsMax: 1_000,
    patches: [
      {
        file: LIST,
        find: "({ targetId = '' }) => !served.has(targetId)",
        replace: '({ targetId, timer }) => timer || !served.has(targetId)',
      },
    ],
  },
  {
    name: 'bulks-not-repaired',
    what: 'leaves a partly restored bulk without its pointer',
    scenario: 'restoring-delays',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/restore/repair-table.ts',
        find: 'yield* repairBulks(',
        replace: 'repairBulks(',
      },
    ],
  },
  {
    name: 'set-checks-stale-id',
    what: 'checks a set against a plan by an id that is no longer pending',
    scenario: 'cancelling-many',
    seedsMax: 1_000,
    patches: [
      {
        file: CANCEL,
        find: 'outsidePlan(shard, pendingId, key)',
        replace: 'outsidePlan(shard, firstId, key)',
      },
    ],
  },
  {
    name: 'set-checks-last-id',
    what: 'checks only the end of a bulk against the cutoff',
    scenario: 'cancelling-many',
    seedsMax: 1_000,
    patches: [
      {
        file: CANCEL,
        find: 'aboveCutoff(shard, pendingId)',
        replace: 'aboveCutoff(shard, index.idAt(index.count - 1))',
      },
    ],
  },
  {
    name: 'set-given-up',
    what: 'keeps a whole set because a plan has a part of it',
    scenario: 'cancelling-many',
    seedsMax: 1_000,
    patches: [
      { file: CANCEL, find: 'without(wanted, index.through(lastIdOf(plan)))', replace: '[]' },
    ],
  },
];
