/** Breaks the safeguards of fair delivery (PROTOCOL R34, R34a). */
import type { Mutation } from './mutation.ts';

const TURN = 'lib/core/fairness/plan-turn.ts';
const RATE = 'lib/core/fairness/key-rate.ts';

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
    patches: [
      { file: 'lib/stores/aws/groups/seek-rows.ts', find: '|| isLineRow(row)', replace: '' },
    ],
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
  {
    name: 'claim-spends-once',
    what: 'counts a claim as one message of its key',
    scenario: 'rated-keys',
    seedsMax: 500,
    patches: [{ file: RATE, find: '(count * rate.perMs)', replace: 'rate.perMs' }],
  },
  {
    name: 'retry-spends-nothing',
    what: 'does not count retries towards the rate',
    scenario: 'rated-keys',
    seedsMax: 500,
    patches: [
      {
        file: TURN,
        find: 'turns.map(({ standing }) => standing.line.hash)',
        replace:
          'turns.filter(({ isRetry }) => !isRetry).map(({ standing }) => standing.line.hash)',
      },
    ],
  },
  {
    name: 'takeover-skips-rate',
    what: 'takes an expired claim over although its keys must wait',
    scenario: 'rated-keys',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-receive.ts',
        find: 'planExpiryUnderRate(view) ?? ',
        replace: '',
      },
    ],
  },
  {
    name: 'rate-by-own-clock',
    what: 'applies the rate by a clock that is behind that of an earlier claim',
    scenario: 'rated-keys',
    seedsMax: 500,
    patches: [{ file: RATE, find: 'Math.max(nowMs, stored?.clockMs ?? nowMs)', replace: 'nowMs' }],
  },
  {
    name: 'times-never-forgotten',
    what: 'lets an idle key save up more than its burst',
    scenario: 'rated-keys',
    seedsMax: 500,
    patches: [{ file: RATE, find: 'timeMs + CATCH_UP_MS > clockMs', replace: 'true' }],
  },
  {
    name: 'pause-without-delay',
    what: 'pauses a key for no time',
    scenario: 'rated-keys',
    seedsMax: 500,
    patches: [
      {
        file: RATE,
        find: 'const timeMs = clockMs + delayMs +',
        replace: 'const timeMs = clockMs +',
      },
    ],
  },
  {
    name: 'pause-unversioned',
    what: 'lets a claim that was planned before a pause follow it',
    scenario: 'race-rates',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-settlement.ts',
        find: '{ ...nextStructure(view), ...pause }',
        replace: '{ ...nextStructure(view), nextVersion: view.state.version, ...pause }',
      },
    ],
  },
  {
    name: 'no-turn-to-wake',
    what: 'does not say when a waiting key goes on',
    scenario: 'rate-changes',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/fairness/standings.ts',
        find: 'isWaiting(one) || one.retries.length > 0',
        replace: 'one.retries.length > 0',
      },
    ],
  },
  {
    name: 'ready-key-waits',
    what: 'holds a key back for twice its interval',
    scenario: 'rated-keys',
    seedsMax: 500,
    patches: [
      {
        file: RATE,
        find: '= nextTick(timeMs - burstMsOf(rate))',
        replace: '= nextTick(timeMs + rate.perMs)',
      },
    ],
  },
];
