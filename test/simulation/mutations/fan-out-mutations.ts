/** Breaks the steps of a fan-out (PROTOCOL R30), and those that postpone copies (SPEC L15). */
import type { Mutation } from './mutation.ts';

export const FAN_OUT_MUTATIONS: readonly Mutation[] = [
  {
    name: 'step-overlaps',
    what: 'starts a step at the last destination of the step before',
    scenario: 'fanning-out',
    seedsMax: 300,
    patches: [
      { file: 'lib/core/delayed/release-plan.ts', find: 'id > after', replace: 'id >= after' },
    ],
  },
  {
    name: 'step-not-stored',
    what: 'leaves the progress of a fan-out out of the stored release plan',
    scenario: 'fanning-out',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/stores/aws/delayed/shard-item.ts',
        find: "...(item['f'] && decodeFanOut(item['f'])),",
        replace: '',
      },
    ],
  },
  {
    name: 'step-replaces-any-plan',
    what: 'stores the next step over any open release plan',
    scenario: 'fanning-out',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/stores/aws/delayed/shard-item.ts',
        find: `\${SHARD.seq} = :read AND`,
        replace: `\${SHARD.seq} >= :read AND`,
      },
    ],
  },
  {
    name: 'step-forgets-full',
    what: 'leaves full destinations out of the next step',
    scenario: 'fanning-out',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/services/dead-letters/plan-copies.ts',
        find: '[...kept, ...copiesOf',
        replace: '[...copiesOf',
      },
    ],
  },
  {
    name: 'step-stalls-early',
    what: 'sets a fan-out aside before its last step',
    scenario: 'fanning-out',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/core/dead-letters/outbox.ts',
        find: 'plan.fanOut?.sentThrough || ',
        replace: '',
      },
    ],
  },
  {
    name: 'postponed-apart',
    what: 'postpones copies even if its plan has been replaced',
    scenario: 'postponing',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/stores/aws/delayed/release-batch.ts',
        find: "[{ ...update, kind: 'update' } as const, ...timerPuts(timers, ulid)];",
        replace: "timerPuts(timers, ulid); await table.update(update, 'versioned');",
      },
    ],
  },
  {
    name: 'postponed-resends',
    what: 'keeps finished destinations in the plan after a postponement',
    scenario: 'postponing',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/stores/aws/delayed/release-batch.ts',
        find: 'one !== damaged && !isAccepted(one)',
        replace: 'one !== damaged',
      },
    ],
  },
  {
    name: 'postponed-forgets-others',
    what: 'postpones the copies of only one of several damaged destinations',
    scenario: 'postponing',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/stores/aws/delayed/release-batch.ts',
        find: 'one !== damaged && !isAccepted(one)',
        replace: "one.kind !== 'damaged' && !isAccepted(one)",
      },
    ],
  },
];
