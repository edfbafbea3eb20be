/** Lets a crash kill messages that shared their member (SPEC S22). */
import type { Mutation } from './mutation.ts';

const RECEIVE = 'lib/core/groups/plan-receive.ts';

export const CRASH_MUTATIONS: readonly Mutation[] = [
  {
    name: 'claim-beside-isolated',
    what: 'gives more messages to a member that holds an isolated one',
    patches: [{ file: RECEIVE, find: 'holdsIsolated(view, held)', replace: 'false' }],
  },
  {
    name: 'isolated-beside-claim',
    what: 'gives an isolated message to a member that holds others',
    patches: [
      {
        file: 'lib/services/groups/receive/receive-planner.ts',
        find: 'openClaimsOf(view, receiver.key).length === 0',
        replace: 'true',
      },
    ],
  },
  {
    name: 'claim-beside-last-attempt',
    what: 'treats a last attempt as alone after its member got another claim',
    patches: [{ file: RECEIVE, find: 'planSharing(view, held)', replace: 'undefined' }],
  },
  {
    name: 'last-attempt-beside-claim',
    what: 'treats a last attempt as alone although its member held another claim',
    patches: [
      {
        file: 'lib/core/groups/plan-claim.ts',
        find: 'isSingle: isAlone',
        replace: 'isSingle: true',
      },
    ],
  },
  {
    name: 'isolation-flag-unread',
    what: 'gives a message of another partition to a member that holds an isolated one',
    scenario: 'crashing-partitions',
    patches: [
      { file: 'lib/stores/aws/groups/hot-item.ts', find: "numberOf(item, 'iu')", replace: '0' },
    ],
  },
  {
    name: 'isolated-beside-partition',
    what: 'gives an isolated message to a member that holds one of another partition',
    scenario: 'crashing-partitions',
    patches: [
      {
        file: 'lib/services/groups/partitioned/receive-from-partitions.ts',
        find: 'held.length === 0',
        replace: 'true',
      },
    ],
  },
].map((mutation) => ({ scenario: 'crashing-queue', seedsMax: 300, ...mutation }));
