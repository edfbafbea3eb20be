/** Lets a member overtake a message that must come first (SPEC S16, S24, S25, PROTOCOL R15). */
import type { Mutation } from './mutation.ts';

const RECEIVE = 'lib/core/groups/plan-receive.ts';

export const ORDER_MUTATIONS: readonly Mutation[] = [
  {
    name: 'surplus-beside-its-key',
    what: 'delivers a released message while an earlier one of its key is still in flight',
    scenario: 'grown-keys',
    seedsMax: 50,
    patches: [
      {
        file: 'lib/core/groups/key-order.ts',
        find: 'const busy = keysOf(out, keyOf);',
        replace: 'const busy = new Set<string>();',
      },
    ],
  },
  {
    name: 'surplus-settled',
    what: 'takes the release of a surplus for its acknowledgement',
    scenario: 'grown-stream',
    seedsMax: 50,
    patches: [
      {
        file: 'lib/core/groups/plan-settlement.ts',
        find: '    ...(rejection\n',
        replace: "    ...(rejection && rejection.kind !== 'released'\n",
      },
    ],
  },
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
    name: 'extended-despite-nack',
    what: 'claims a new message for a single active member without checking the rows version',
    scenario: 'lone-messages',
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
        find: 'isVersioned || pause ||',
        replace: 'pause ||',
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
  {
    name: 'claim-despite-redrive',
    what: 'claims from open and dead rows that were read on either side of a redrive',
    scenario: 'held-keys',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/services/groups/receive/receive-batcher.ts',
        find: ' || isHolding({ settings, state })',
        replace: '',
      },
    ],
  },
  {
    name: 'held-rows-cached',
    what: 'keeps the cached dead rows after a death or redrive',
    scenario: 'held-keys',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/services/groups/open-rows.ts',
        find: 'touchesDead(rows) ? undefined : cached.held',
        replace: 'cached.held',
      },
    ],
  },
  {
    name: 'claim-beside-death',
    what: 'claims successors in the write that makes an expired message dead',
    scenario: 'held-stream',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/groups/plan-receive.ts',
        find: ' || (isHolding(view) && view.held === undefined)',
        replace: '',
      },
    ],
  },
  {
    name: 'second-claim-in-stream',
    what: 'claims under stream order while another claim is open',
    scenario: 'held-stream',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/groups/next-messages.ts',
        find: 'view.state.claims.size > expiredClaims(view).length',
        replace: 'false',
      },
    ],
  },
];
