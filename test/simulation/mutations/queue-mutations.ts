/** Breaks the safeguards of queues and dead letters (PROTOCOL R23, R24). */
import type { Mutation } from './mutation.ts';

const APPEND = 'lib/services/queues/append-to-queue.ts';
const CHECK = 'lib/services/queues/check-queue.ts';
const SWEEP = 'lib/services/queues/sweep-queue.ts';
const PLAN_INDEX = 'lib/core/queues/plan-index.ts';
const FORWARD = 'lib/services/dead-letters/forward-dead.ts';
const SEND = 'lib/services/dead-letters/send-copies.ts';
const REDRIVE = 'lib/services/dead-letters/redrive-queue.ts';
const UPDATE = 'lib/stores/aws/groups/group-update.ts';

export const QUEUE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'redrive-replaces-plan',
    what: 'stores the plan of a redrive although the outbox has one',
    scenario: 'redriving',
    seedsMax: 500,
    patches: [{ file: REDRIVE, find: 'if (outbox.plan) return', replace: 'if (false) return' }],
  },
  {
    name: 'redrive-reuses-ids',
    what: 'numbers the copies of each redrive from zero',
    scenario: 'redriving',
    seedsMax: 500,
    patches: [
      { file: REDRIVE, find: '{ ...outbox, plan }', replace: '{ ...outbox, sent: 0, plan }' },
    ],
  },
  {
    name: 'ttl-despite-expirations',
    what: 'expires by timestamps alone although messages have their own expirations',
    scenario: 'expiring',
    seedsMax: 500,
    patches: [{ file: PLAN_INDEX, find: '!rules.hasExpirations && ', replace: '' }],
  },
  {
    name: 'ttl-forgets-leased',
    what: 'does not record the leased messages that a search by time finds expired',
    scenario: 'expiring-alike',
    seedsMax: 500,
    patches: [{ file: PLAN_INDEX, find: ', without(late, runs))', replace: ')' }],
  },
  {
    name: 'hint-before-write',
    what: 'remembers the expiries of a page although its write may fail',
    scenario: 'backlogs',
    seedsMax: 500,
    patches: [
      {
        file: SWEEP,
        find: 'if (!(await saveQueueChange(components, snapshot, step.change)))',
        replace: 'step.saved?.(); if (!(await saveQueueChange(components, snapshot, step.change)))',
      },
    ],
  },
  {
    name: 'skipped-expiries-forgotten',
    what: 'drops the expiries of the ranges that its hints let it skip',
    scenario: 'backlogs',
    seedsMax: 500,
    patches: [{ file: PLAN_INDEX, find: '    before.dueMs,\n', replace: '' }],
  },
  {
    name: 'head-unswept',
    what: 'puts off the expiries at the head of the queue when a receive runs out of time',
    scenario: 'backlogs',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/queues/plan-sweep.ts',
        find: 'needed === undefined && !mayOvertake',
        replace: "task.cause !== 'fresh'",
      },
    ],
  },
  {
    name: 'unlike-messages-unindexed',
    what: 'leaves fresh messages to an earlier expiry although they have their own expirations or priorities',
    scenario: 'expiring',
    seedsMax: 500,
    patches: [
      { file: 'lib/core/queues/plan-sweep.ts', find: 'return isAlike && ', replace: 'return ' },
    ],
  },
  {
    name: 'priorities-unswept',
    what: 'delivers from a priority queue whose fresh messages are not all indexed',
    scenario: 'taking',
    seedsMax: 500,
    patches: [
      { file: 'lib/core/queues/plan-sweep.ts', find: ' && !mayOvertake', replace: '' },
      // Harmless by itself.
      { file: SWEEP, find: ' || clock.elapsedMs() < limit.endMs', replace: '' },
    ],
  },
  {
    name: 'reclaim-despite-row-change',
    what: 'trims a queue without confirming that no row moved while it read them',
    scenario: 'queueing',
    seedsMax: 2_000,
    patches: [
      {
        file: CHECK,
        find: '!(await saveChange(components, loaded, { recount: { epoch, rowsVersion, totals } }))',
        replace: 'false',
      },
    ],
  },
  {
    name: 'capacity-unchecked',
    what: 'computes the capacity of a queue but appends without its condition',
    scenario: 'rejecting',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/stores/aws/publish/commit-update.ts',
        find: 'plan.parts.flatMap(({ append }) => append.capacity ?? [])',
        replace: '[]',
      },
    ],
  },
  {
    name: 'publish-unwatched',
    what: 'appends to a queue with limits without scheduling a check first',
    scenario: 'expiring',
    seedsMax: 1_000,
    patches: [
      {
        file: APPEND,
        find: 'if (isRegulated(rules)) await watchQueue(components, name);',
        replace: '',
      },
    ],
  },
  {
    name: 'claim-unscheduled',
    what: 'schedules no check for a claim of several messages in a queue',
    scenario: 'queueing',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/next-check.ts',
        find: 'if (hasOutbox(settings)) return Math.min(deadlineMs, nowMs + CLAIM_CHECK_MS);',
        replace: '',
      },
    ],
  },
  {
    name: 'removal-unscheduled',
    what: 'schedules no check after it removes waiting messages',
    scenario: 'taking',
    seedsMax: 1_000,
    patches: [{ file: SWEEP, find: 'depthOf(after) < depthOf(view)', replace: 'false' }],
  },
  {
    name: 'check-ends-despite-change',
    what: 'ends the checks of a queue that changed during the last one',
    scenario: 'race-outbox',
    seedsMax: 1_000,
    patches: [{ file: CHECK, find: ' && isSameContent(reclaimed.state, state)', replace: '' }],
  },
  {
    name: 'merge-unchecked',
    what: 'merges claims under the first one only',
    scenario: 'race-outbox',
    seedsMax: 2_000,
    patches: [
      {
        file: UPDATE,
        find: 'for (const { before } of claims) {',
        replace:
          'for (const { before } of claims[0]?.after?.n === claims[0]?.before?.n ? claims.slice(0, 1) : claims) {',
      },
    ],
  },
  {
    name: 'copies-unnamed',
    what: 'appends dead letters without publishing ids',
    scenario: 'queueing',
    seedsMax: 100,
    patches: [{ file: SEND, find: '    publisher: {', replace: '    unused: {' }],
  },
  {
    name: 'copy-ids-reused',
    what: 'starts the publishing ids of every plan at the same number',
    scenario: 'queueing',
    seedsMax: 100,
    patches: [{ file: SEND, find: 'firstId + index', replace: 'index' }],
  },
  {
    name: 'plan-holds-nothing',
    what: 'trims messages whose dead letters are still being copied',
    scenario: 'queueing',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/core/groups/group-state.ts',
        find: 'firstOf(plannedRuns(state.outbox)) ?? committed',
        replace: 'committed',
      },
    ],
  },
  {
    name: 'unroutable-uncounted',
    what: 'drops dead messages that have no destination without counting them',
    scenario: 'giving-up',
    seedsMax: 100,
    patches: [
      { file: FORWARD, find: 'before.dropped + dropped.length', replace: 'before.dropped' },
    ],
  },
  {
    name: 'stalled-overtaken',
    what: 'plans copies for a destination that a stalled plan still waits for',
    scenario: 'stalling',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/dead-letters/outbox.ts',
        find: 'stalled.flatMap(({ full }) => full)',
        replace: '[]',
      },
    ],
  },
  {
    name: 'stalled-unscheduled',
    what: 'ends the checks of a queue that has only stalled plans',
    scenario: 'stalling',
    seedsMax: 200,
    patches: [
      {
        file: FORWARD,
        find: 'plansOf(state.outbox).length > 0',
        replace: 'state.outbox?.plan !== undefined',
      },
    ],
  },
  {
    name: 'offers-unscheduled',
    what: 'schedules no check for the messages that it spares',
    scenario: 'sparing',
    seedsMax: 500,
    patches: [{ file: SWEEP, find: 'reliesOnCredit(view) ?', replace: 'false ?' }],
  },
  {
    name: 'offers-outlive-claim',
    what: 'leaves a claimed message offered, so that a requeue does not expire it',
    scenario: 'sparing',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/groups/plan-claim.ts',
        find: '...withoutOffers(view.state, claim.runs),',
        replace: '',
      },
    ],
  },
  {
    name: 'uncounted-subtracted-twice',
    what: 'subtracts the bytes of a settled message that were already left out',
    scenario: 'sparing',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/services/queues/queued-messages.ts',
        find: 'without(belowOffset(runs, indexed), uncounted)',
        replace: 'belowOffset(runs, indexed)',
      },
    ],
  },
  {
    name: 'overflow-uncounted',
    what: 'drops messages that overflow into a full destination without counting them',
    scenario: 'overflowing',
    seedsMax: 200,
    patches: [
      { file: FORWARD, find: 'current.dropped + losses.length', replace: 'current.dropped' },
    ],
  },
];
