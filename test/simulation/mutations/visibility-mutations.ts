/** Each mutation assumes that the items of a transaction become visible together (PROTOCOL R20). */
import type { Mutation } from './mutation.ts';

export const VISIBILITY_MUTATIONS: readonly Mutation[] = [
  {
    name: 'absent-segment-dropped',
    what: 'treats a segment that is not visible yet as dropped',
    scenario: 'split-segments',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/segments/remove-dropped.ts',
        find: 'loadAnchor(context, ',
        replace: 'context.table.get(',
      },
      {
        file: 'lib/stores/aws/segments/remove-dropped.ts',
        find: 'candidate <= first ?',
        replace: 'true ?',
      },
    ],
  },
  {
    name: 'absent-segment-packed',
    what: 'seals past a segment that is not visible yet and treats it as packed',
    scenario: 'split-segments',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/segments/seal-segments.ts',
        find: 'loadAnchor(context, ',
        replace: 'context.table.get(',
      },
      {
        file: 'lib/stores/aws/segments/pack-segments.ts',
        find: 'loadAnchor(context, ',
        replace: 'context.table.get(',
      },
      {
        file: 'lib/stores/aws/segments/remove-packed.ts',
        find: 'row.end !== first ||',
        replace: '',
      },
    ],
  },
  {
    name: 'pending-piece-collected',
    what: 'collects a piece whose segment item has not committed',
    scenario: 'split-segments',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/segments/collect-objects.ts',
        find: 'loadAnchor(context, ',
        replace: 'context.table.get(',
      },
    ],
  },
  {
    name: 'pending-binding-cached',
    what: 'caches bindings that are older than the revision',
    scenario: 'split-bindings',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/exchanges/exchange-cache.ts',
        find: 'await awaitTracked(this.#context, item);',
        replace: '',
      },
    ],
  },
  {
    name: 'pending-binding-auto-deleted',
    what: 'auto-deletes an exchange whose first binding has not committed',
    scenario: 'split-bindings',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/exchanges/aws-exchanges.ts',
        find: 'loadAnchor(context, ',
        replace: 'context.table.get(',
      },
    ],
  },
  {
    name: 'pending-deletion-swept',
    what: 'sweeps a stream whose deletion has not committed',
    scenario: 'split-bindings',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/maintenance/sweep-streams.ts',
        find: 'await awaitTracked(context, closed.item);',
        replace: '',
      },
    ],
  },
  {
    name: 'pending-creation-absent',
    what: 'treats a stream whose creation has not committed as deleted',
    scenario: 'incarnations',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/shared/transaction-visibility.ts',
        find: ' ?? (await table.transactGet([key]))[0]',
        replace: '',
      },
    ],
  },
  {
    name: 'pending-partition-left',
    what: 'abandons a super stream without its uncommitted partitions',
    scenario: 'split-partitions',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/shared/transaction-visibility.ts',
        find: "absent, 'transactGet'",
        replace: '[]',
      },
    ],
  },
  {
    name: 'pending-rows-read',
    what: 'reads delivery rows that are older than the group state',
    scenario: 'split-rows',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/groups/row-item.ts',
        find: 'loadAnchor(context, ',
        replace: 'context.table.get(',
      },
    ],
  },
  {
    name: 'pending-group-ignored',
    what: 'drops messages of a group whose creation has not committed',
    scenario: 'split-holders',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/groups/list-groups.ts',
        find: 'loadAnchor(context, ',
        replace: 'context.table.get(',
      },
    ],
  },
  {
    name: 'pending-cancel-released',
    what: 'releases a message whose cancellation has not committed',
    scenario: 'split-delays',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/delayed/release-batch.ts',
        find: 'await awaitTracked(context, shard.item);',
        replace: '',
      },
    ],
  },
  {
    name: 'pending-batch-reordered',
    what: 'releases the visible part of a delayed batch',
    scenario: 'split-delays',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/delayed/choose-plan.ts',
        find: 'if (await missesPredecessor(context, listed)) return undefined;',
        replace: '',
      },
    ],
  },
  {
    name: 'pending-predecessor-unlinked',
    what: 'cancels a delayed message whose predecessor has not committed',
    scenario: 'split-delays',
    seedsMax: 2_000,
    patches: [
      {
        file: 'lib/stores/aws/delayed/cancel-delayed.ts',
        find: 'if (timer.previous)',
        replace: 'if (false)',
      },
    ],
  },
  {
    name: 'pending-body-deleted',
    what: 'deletes the body of a delayed message that has not committed',
    scenario: 'split-delays',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/delayed/delayed-bodies.ts',
        find: 'table.transactGet(',
        replace: 'table.getMany(',
      },
    ],
  },
  {
    name: 'entries-removed-early',
    what: 'removes a transaction entry without waiting for its items',
    scenario: 'split-rows',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/shared/transaction-visibility.ts',
        find: "await getAll(table, trackedKeys(anchor), 'transactGet');",
        replace:
          "await removeEntries(table, keyOf(anchor), entries);\nawait getAll(table, trackedKeys(anchor), 'transactGet');",
      },
    ],
  },
  {
    name: 'pending-priority-rows-read',
    what: 'reads the rows of a priority queue while a transaction is still committing them',
    scenario: 'race-sweeps',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/stores/aws/groups/row-item.ts',
        find: 'if (anchor) await awaitTracked(context, anchor);',
        replace: '',
      },
    ],
  },
];
