/** Breaks the safeguards of fair delivery (PROTOCOL R34). */
import type { Mutation } from './mutation.ts';

const TURN = 'lib/core/fairness/plan-turn.ts';

export const FAIR_MUTATIONS: readonly Mutation[] = [
  {
    name: 'claim-without-keys',
    what: 'forgets the keys of the messages in flight',
    scenario: 'fair-group',
    seedsMax: 200,
    patches: [{ file: TURN, find: '? [] : leased', replace: '? [] : []' }],
  },
  {
    name: 'retry-skips-limit',
    what: 'delivers a retry although its key is at the limit',
    scenario: 'fair-queue',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/fairness/standings.ts',
        find: 'line.hash === NO_KEY',
        replace: 'line.hash === NO_KEY || common(line.runs, dueRuns).length > 0',
      },
    ],
  },
  {
    name: 'rejoin-without-reserving',
    what: 'takes released messages out of their row without making them new again',
    scenario: 'race-turns',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/fairness/plan-rejoin.ts',
        find: 'unionOf(state.reserved ?? [], runs)',
        replace: 'state.reserved ?? []',
      },
    ],
  },
  {
    name: 'turn-stays',
    what: 'leaves a line in its place after its turn',
    scenario: 'fair-group',
    seedsMax: 200,
    patches: [{ file: TURN, find: 'order.delete(standing);', replace: '' }],
  },
  {
    name: 'committed-passes-line',
    what: 'advances the committed offset past the rows of lines',
    scenario: 'fair-group',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/groups/group-state.ts',
        find: 'Math.min(committed, parked.from)',
        replace: 'committed',
      },
    ],
  },
  {
    name: 'refill-from-stale-row',
    what: 'refills a line from rows that its own write is changing',
    scenario: 'race-turns',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/services/fairness/turn-taker.ts',
        find: "informed.view.parked === 'stale'",
        replace: 'false',
      },
    ],
  },
  {
    name: 'seek-keeps-line-rows',
    what: 'keeps the rows of lines below the target of a seek',
    scenario: 'fair-group',
    seedsMax: 500,
    patches: [{ file: 'lib/aws/groups/seek-rows.ts', find: '|| isLineRow(row)', replace: '' }],
  },
  {
    name: 'turns-end-early',
    what: 'returns to plain order while lines have rows',
    scenario: 'fair-changes',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/fairness/group-lines.ts',
        find: '|| state.totals.inLines > 0',
        replace: '',
      },
    ],
  },
];
