/** Breaks releases, the count of dropped messages and what holds retention (SPEC S18, S19, T8, Q11). */
import type { Mutation } from './mutation.ts';

const DROPS = 'lib/core/groups/plan-drops.ts';
const FORWARD = 'lib/services/dead-letters/forward-dead.ts';
const HOLD = 'lib/core/groups/retention-hold.ts';
const HOLDERS = 'lib/stores/aws/groups/lowest-held.ts';

export const DROP_MUTATIONS: readonly Mutation[] = [
  {
    name: 'release-counted-in-queue',
    what: 'counts a release to a queue as a delivery',
    scenario: 'releasing',
    seedsMax: 100,
    patches: [
      {
        file: 'lib/core/groups/fail-delivery.ts',
        find: 'return requeueInPlace(past, 0);',
        replace: 'return requeueInPlace(past, 1);',
      },
    ],
  },
  {
    name: 'release-counted-in-group',
    what: 'counts the takeover of a released claim as an attempt',
    scenario: 'releasing',
    seedsMax: 100,
    patches: [
      {
        file: 'lib/core/groups/group-state.ts',
        find: '(countsExpiry(claim) ? 1 : 0)',
        replace: '1',
      },
    ],
  },
  {
    name: 'unstarted-leave-counted',
    what: 'counts a delivery for the messages of a member that leaves without starting them',
    scenario: 'releasing',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/groups/plan-leave.ts',
        find: 'isUnstarted ? asReleased(claim) : claim,',
        replace: 'claim,',
      },
    ],
  },
  {
    name: 'drop-uncounted',
    what: 'forgets messages that retention removed without counting them',
    scenario: 'dropping',
    seedsMax: 100,
    patches: [{ file: DROPS, find: 'outbox.dropped + countOf(runs)', replace: 'outbox.dropped' }],
  },
  {
    name: 'drop-unversioned',
    what: 'counts dropped messages without checking the version',
    scenario: 'dropping',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/groups/group-update.ts',
        find: `builder.condition(\`\${HOT.version} = `,
        replace: `if (!structure.outbox || structure.usedMs) builder.condition(\`\${HOT.version} = `,
      },
    ],
  },
  {
    name: 'drop-while-leased',
    what: 'counts a removed message that its member can still finish',
    scenario: 'dropping',
    seedsMax: 500,
    patches: [
      { file: DROPS, find: 'const leased = inFlightRuns(view);', replace: 'const leased = [];' },
    ],
  },
  {
    name: 'close-with-old-count',
    what: 'overwrites the drops that were counted while a plan was open',
    scenario: 'dropping',
    seedsMax: 2_000,
    patches: [
      {
        file: FORWARD,
        find: 'current.dropped + losses.length',
        replace: '(source.state.outbox?.dropped ?? 0) + losses.length',
      },
    ],
  },
  {
    name: 'lost-uncounted',
    what: 'skips the lost messages of a claim or row without counting them',
    scenario: 'losing',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/core/groups/plan-claim.ts',
        find: 'return withDrop(view, change, { runs });',
        replace: 'return change;',
      },
    ],
  },
  {
    name: 'lost-letter-uncounted',
    what: 'skips a dead letter that it cannot read without counting it',
    scenario: 'losing',
    seedsMax: 500,
    patches: [{ file: FORWARD, find: '{ runs: unread }', replace: '{ runs: [] }' }],
  },
  {
    name: 'retries-unscanned',
    what: 'ignores the rows of a group when it applies retention',
    scenario: 'retaining',
    seedsMax: 100,
    patches: [{ file: HOLDERS, find: 'Math.min(floor, ...lowest)', replace: 'floor' }],
  },
  {
    name: 'open-rows-hold-nothing',
    what: 'lets retention pass a message that awaits a retry or its key',
    scenario: 'retaining',
    seedsMax: 200,
    patches: [{ file: HOLD, find: "classes.push('open', ", replace: 'classes.push(' }],
  },
  {
    name: 'lane-rows-hold-nothing',
    what: 'lets retention pass a retry that a lane has taken',
    scenario: 'lanes',
    seedsMax: 200,
    patches: [{ file: HOLD, find: '...lanes.map(', replace: '...[].map(' }],
  },
  {
    name: 'parked-rows-hold-nothing',
    what: 'lets retention pass a parked message',
    scenario: 'dropping',
    seedsMax: 200,
    patches: [{ file: HOLD, find: 'totals.parked > 0', replace: 'false' }],
  },
  {
    name: 'held-dead-hold-nothing',
    what: 'lets retention pass the dead message of a hold',
    scenario: 'held-stream',
    seedsMax: 200,
    patches: [
      {
        file: HOLD,
        find: "onFailure === 'hold' && (totals.dead > 0 || needsRecount)",
        replace: 'false',
      },
    ],
  },
  {
    name: 'redrive-unfenced',
    what: 'redrives without fencing retention unless the group has a dead-letter destination',
    scenario: 'race-redrives',
    seedsMax: 200,
    patches: [
      {
        file: 'lib/services/groups/redrive-group.ts',
        find: '!discards && { first',
        replace: 'settings.deadLetter && !discards && { first',
      },
    ],
  },
  {
    name: 'retries-scanned-once',
    what: 'trusts a scan of retries during which a row moved',
    scenario: 'retaining',
    seedsMax: 1_000,
    patches: [{ file: HOLDERS, find: 'after.rowsVersion === state.rowsVersion', replace: 'true' }],
  },
  {
    name: 'dead-rows-unscanned',
    what: 'lets retention pass a dead message that no plan has taken yet',
    scenario: 'retaining-dead',
    seedsMax: 100,
    patches: [{ file: HOLDERS, find: 'mayHaveUncopied(entry.settings, state)', replace: 'false' }],
  },
  {
    name: 'dead-rows-with-old-state',
    what: 'scans the dead rows but keeps the first state, which lacks a new plan of dead letters',
    scenario: 'retaining-dead',
    seedsMax: 300,
    patches: [
      { file: HOLDERS, find: '    state = await currentState(search, state);', replace: '' },
    ],
  },
  {
    name: 'failed-check-deleted-first',
    what: 'deletes a failed check before it schedules the next attempt',
    scenario: 'failing-checks',
    seedsMax: 2_000,
    patches: [
      {
        file: 'lib/stores/aws/groups/due-lease.ts',
        find: 'await putLease(context, { ...lease, dueMs });',
        replace:
          'await deleteLease(context.table, lease); await putLease(context, { ...lease, dueMs });',
      },
    ],
  },
  {
    name: 'check-lost-to-clock-step',
    what: 'deletes the scheduled check of a group without a successor after its clock stepped back',
    scenario: 'stepping-clocks',
    seedsMax: 2_000,
    patches: [
      {
        file: 'lib/services/groups/expire-leases.ts',
        find: 'Math.max(view.nowMs, due.dueMs)',
        replace: 'view.nowMs',
      },
    ],
  },
  {
    name: 'lost-bytes-kept-by-drop',
    what: 'keeps the size of a lost message that a receive has dropped',
    scenario: 'losing-bytes',
    seedsMax: 2_000,
    patches: [
      {
        file: 'lib/core/groups/plan-drops.ts',
        find: 'wasCounted && REBUILD',
        replace: 'false',
      },
    ],
  },
  {
    name: 'lost-bytes-kept-by-removal',
    what: 'keeps the size of a lost message that it removes',
    scenario: 'losing-bytes',
    seedsMax: 2_000,
    patches: [
      {
        file: 'lib/services/queues/queued-messages.ts',
        find: 'if (lost.length > 0) return',
        replace: 'if (false) return',
      },
    ],
  },
  {
    name: 'lost-bytes-kept-in-flight',
    what: 'keeps the size of a lost message that is leased or offered',
    scenario: 'losing-bytes',
    seedsMax: 2_000,
    patches: [
      {
        file: 'lib/services/queues/queued-messages.ts',
        find: 'reportLost(view, taken.lost) ??',
        replace: '',
      },
    ],
  },
  {
    name: 'lost-kept-in-claim',
    what: 'counts a lost message as dropped, but leaves it in its claim',
    scenario: 'losing-held-bytes',
    seedsMax: 2_000,
    patches: [
      {
        file: 'lib/core/queues/plan-lost.ts',
        find: 'cutClaims(view.state.claims.values(), runs)',
        replace: '[]',
      },
    ],
  },
  {
    name: 'lost-drop-unchecked',
    what: 'schedules no check after dropping a lost message from a queue',
    scenario: 'losing-last',
    seedsMax: 200,
    patches: [
      { file: 'lib/core/groups/plan-drops.ts', find: 'checkMs < dueMs &&', replace: 'false &&' },
    ],
  },
];
