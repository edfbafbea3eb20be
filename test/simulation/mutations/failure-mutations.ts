/** Breaks overlapping nacks (PROTOCOL R24), the checks of a busy queue, and the settlements that a runner writes together (R15). */
import type { Mutation } from './mutation.ts';

const NACKED = 'lib/services/dead-letters/forward-nacked.ts';
const CHECKS = 'lib/services/groups/expire-leases.ts';
const BATCH = 'lib/services/push/settle-in-batch.ts';

export const FAILURE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'nack-trusts-busy-forwarder',
    what: 'leaves a dead letter to a busy forwarder without making a check due',
    scenario: 'forwarding-calmly',
    seedsMax: 500,
    patches: [{ file: NACKED, find: 'await checkNow(components, source)', replace: 'return' }],
  },
  {
    name: 'nack-trusts-stopped-forwarder',
    what: 'leaves a dead letter to a forwarder that stands still',
    scenario: 'forwarding-calmly',
    seedsMax: 500,
    patches: [{ file: NACKED, find: 'else await', replace: 'else if (!hasForwarder(view)) await' }],
  },
  {
    name: 'unfinished-check-ended',
    what: 'deletes the items of a check that has not scheduled its successor',
    scenario: 'contested-checks',
    seedsMax: 500,
    patches: [{ file: CHECKS, find: "if (outcome === 'unfinished')", replace: 'if (false)' }],
  },
  {
    name: 'earliest-item-checked',
    what: 'takes all due items of a queue for superseded if the earliest is',
    scenario: 'contested-checks',
    seedsMax: 2_000,
    patches: [
      {
        file: CHECKS,
        find: '(components, loaded, due);',
        replace: '(components, loaded, spares[0] ?? due);',
      },
    ],
  },
  {
    name: 'settlements-on-one-view',
    what: "plans a call's settlements without the effect of the earlier ones",
    scenario: 'push-dead-letters',
    seedsMax: 500,
    patches: [{ file: BATCH, find: 'view = viewAfter(view, next.change);', replace: '' }],
  },
];
