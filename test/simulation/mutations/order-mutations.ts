/** Lets a single active member overtake an available message (SPEC S16, PROTOCOL R15). */
import type { Mutation } from './mutation.ts';

const RECEIVE = 'lib/core/groups/plan-receive.ts';

export const ORDER_MUTATIONS: readonly Mutation[] = [
  {
    name: 'claim-despite-nack',
    what: 'claims for a single active member without checking the rows version',
    scenario: 'single-queue',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/services/groups/receive/receive-batcher.ts',
        find: 'keepingOrder(snapshot.view, planned.change)',
        replace: 'planned.change',
      },
    ],
  },
  {
    name: 'claim-despite-release',
    what: 'releases a whole claim without advancing the version',
    scenario: 'single-group',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-settlement.ts',
        find: '(isVersioned && {',
        replace: '(false && {',
      },
    ],
  },
  {
    name: 'expired-before-earlier',
    what: 'takes over an expired claim before earlier messages in rows',
    scenario: 'single-group',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/groups/single-active.ts',
        find: 'startOf(a) - startOf(b)',
        replace: 'a.kind.localeCompare(b.kind)',
      },
      // Otherwise the claim would be empty, and the receive would retry forever.
      {
        file: 'lib/core/groups/single-active.ts',
        find: 'belowOffset(first.candidates, startOf(second))',
        replace: 'first.candidates',
      },
    ],
  },
  {
    name: 'returned-row-parked',
    what: 'parks a returned message behind later ones',
    scenario: 'single-group',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-parking.ts',
        find: ' && !keepsPlace(row, settings)',
        replace: '',
      },
    ],
  },
  {
    name: 'returned-row-by-clock',
    what: 'waits until its own clock reaches the time at which a message was returned',
    scenario: 'single-group',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/groups/single-active.ts',
        find: ' || keepsPlace(row, settings)',
        replace: '',
      },
    ],
  },
  {
    name: 'inherited-claim-by-clock',
    what: 'leaves the deadline on a claim that a new active member inherits',
    scenario: 'handing-over',
    seedsMax: 500,
    patches: [{ file: RECEIVE, find: 'Math.min(deadlineMs, REVOKED_MS)', replace: 'deadlineMs' }],
  },
];
