/** Breaks the calls that grow (SPEC PU64-PU68). */
import type { Mutation } from './mutation.ts';

const PLAN = 'lib/core/push/plan-push.ts';
const RELEASE = 'if (isFailedGrowth(call)) return { status, settlements: forAll(call, RELEASE) };';

export const GROWTH_MUTATIONS: readonly Mutation[] = [
  {
    name: 'grows-unasked',
    what: 'grows the calls of a handler that has not asked for more',
    scenario: 'push-growing',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/push/call-growth.ts',
        find: ' || result.maxBatchSize === undefined',
        replace: '',
      },
      {
        file: 'lib/core/push/call-growth.ts',
        find: 'maxBatchSize } = result',
        replace: 'maxBatchSize = 20 } = result',
      },
    ],
  },
  {
    name: 'failed-growth-counted',
    what: 'counts an attempt for each message of a grown call that fails as a whole',
    scenario: 'push-growing',
    seedsMax: 200,
    patches: [{ file: PLAN, find: RELEASE, replace: '' }],
  },
  {
    name: 'failed-growth-acknowledged',
    what: 'acknowledges a grown call that fails as a whole',
    scenario: 'push-growing',
    seedsMax: 200,
    patches: [{ file: PLAN, find: RELEASE, replace: RELEASE.replace('RELEASE', 'undefined') }],
  },
  {
    name: 'grown-call-cut',
    what: 'cuts the messages of a key that were claimed for one grown call into small calls',
    scenario: 'push-growing-keys',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/services/push/held-claim.ts',
        find: 'callSizeOf(receipt.settings, limits.batchSize)',
        replace: '10',
      },
    ],
  },
];
