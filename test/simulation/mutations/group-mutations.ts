/** Breaks group updates, seeks and the retention of unconsumed messages (PROTOCOL R15, T8). */
import type { Mutation } from './mutation.ts';

const UPDATE = 'lib/stores/aws/groups/group-update.ts';
const CHANGE = 'lib/stores/aws/groups/change-group.ts';
const ROW = 'lib/stores/aws/groups/row-item.ts';
const SEEK = 'lib/stores/aws/groups/seek-group.ts';
const SEEK_ROWS = 'lib/stores/aws/groups/seek-rows.ts';
const STEP = 'lib/stores/aws/groups/group-step.ts';
const RETAIN = 'lib/stores/aws/segments/retain-stream.ts';
const RECEIVE = 'lib/core/groups/plan-receive.ts';
const SETTLE = 'lib/core/groups/plan-settlement.ts';

/** Converts `$<` and `>$` to the placeholder syntax of a template literal in the patched source. */
const template = (text: string) => text.replaceAll('$<', ['$', '{'].join('')).replaceAll('>$', '}');
const VERSION = template(
  '  builder.condition(`$<HOT.version>$ = $<builder.value(numberValue(version))>$`);\n',
);
const AS_READ = template(
  'builder.condition(`$<pathOf(before.n)>$ = $<builder.value(claimValue(before))>$`);',
);
const IS_THERE = template('builder.condition(`attribute_exists($<pathOf(before.n)>$)`);');
const ALREADY = 'state.settled.get(n % SETTLED_MAX) === hash';

export const GROUP_MUTATIONS: readonly Mutation[] = [
  {
    name: 'claim-any-version',
    what: 'claims messages without checking the group version',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [{ file: UPDATE, find: VERSION, replace: '' }],
  },
  {
    name: 'claim-any-state',
    what: 'settles or takes over a claim that changed after it was read',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [
      {
        file: UPDATE,
        find: AS_READ,
        replace: IS_THERE,
      },
    ],
  },
  {
    name: 'settle-what-is-gone',
    what: 'settles a claim that another member has taken over',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [{ file: UPDATE, find: AS_READ, replace: 'pathOf(before.n);' }],
  },
  {
    name: 'rows-apart',
    what: 'writes delivery rows after the claim instead of atomically with it',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: CHANGE,
        find: '  const written = tail',
        replace:
          "  if (update) { const one = outcomeOfUpdate(await context.table.update(update, 'once')); if (one.kind === 'done') await context.table.transact(steps, context.random.hex128()); return { result: one }; }\n  const written = tail",
      },
    ],
  },
  {
    name: 'row-stays',
    what: 'keeps the delivery row of a successfully processed message',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      { file: SETTLE, find: 'planMoves(claim.ofRows ? rows : [],', replace: 'planMoves([],' },
    ],
  },
  {
    name: 'settled-by-number',
    what: 'treats a settlement as a retry without comparing its content',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [
      { file: SETTLE, find: ALREADY, replace: 'state.settled.has(n % SETTLED_MAX)' },
      { file: SETTLE, find: 'claim.last === hash', replace: 'claim.last !== undefined' },
    ],
  },
  {
    name: 'gone-is-settled',
    what: 'treats a missing claim as settled',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [{ file: SETTLE, find: ALREADY, replace: 'hash !== undefined' }],
  },
  {
    name: 'sought-at-once',
    what: 'moves the cursor of a seek before deleting the delivery rows',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      { file: SEEK, find: '#q = :target', replace: '#n = :target' },
      { file: SEEK, find: 'await endSeek(context, groupItem)', replace: 'undefined' },
    ],
  },
  {
    name: 'late-helper',
    what: 'lets a process that finishes a seek late delete rows of later epochs',
    scenario: 'grouping',
    seedsMax: 2_000,
    patches: [{ file: SEEK_ROWS, find: 'row.epoch < cut.epoch && ', replace: '' }],
  },
  {
    name: 'seek-keeps-claims',
    what: 'keeps open claims across a seek',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [{ file: SEEK, find: '#c = :none, #d = :none', replace: '#d = :none' }],
  },
  {
    name: 'claim-while-seeking',
    what: 'claims messages while a seek is in progress',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [
      {
        file: UPDATE,
        find: template('  builder.condition(`attribute_not_exists($<HOT.seeking>$)`);\n'),
        replace: '',
      },
      {
        file: 'lib/stores/aws/groups/group-cache.ts',
        find: 'await endSeek(this.#context, hot);',
        replace: 'return { entry, state: hot.state };',
      },
    ],
  },
  {
    name: 'row-any-state',
    what: 'writes delivery rows that changed after they were read',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [
      {
        file: ROW,
        find: "condition: '#c = :row'",
        replace: "condition: '#c = :row OR attribute_exists(#k) OR attribute_not_exists(#k)'",
      },
      {
        file: ROW,
        find: "condition: 'attribute_not_exists(#k)' }",
        replace: "condition: 'attribute_not_exists(#k) OR attribute_exists(#k)' }",
      },
    ],
  },
  {
    name: 'hand-over-leaves-claims',
    what: 'changes the active member without transferring the open claims',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: RECEIVE,
        find: 'renumbered(view, others,',
        replace: 'renumbered(view, [],',
      },
    ],
  },
  {
    name: 'keys-not-looked-at',
    what: 'delivers a message while an earlier one with its key is in flight or waiting',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: 'lib/core/groups/next-messages.ts',
        find: 'if (keyOf === undefined) return { deliverable: candidates',
        replace: 'return { deliverable: candidates',
      },
    ],
  },
  {
    name: 'request-not-looked-for',
    what: 'creates a second claim for a retried receive request',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: RECEIVE,
        find: "if (again !== undefined) return { kind: 'again', claim: again };",
        replace: '',
      },
    ],
  },
  {
    name: 'group-not-counted',
    what: 'creates a group without incrementing the counter that retention checks',
    scenario: 'withholding',
    seedsMax: 300,
    patches: [
      { file: STEP, find: `= \${TAIL.groups} + :one`, replace: '= if_not_exists(#j, :one)' },
    ],
  },
  {
    name: 'drop-any-groups',
    what: 'drops messages that a concurrently created group retains',
    scenario: 'withholding',
    seedsMax: 1_000,
    patches: [{ file: RETAIN, find: 'respectGroups: true', replace: 'respectGroups: false' }],
  },
  {
    name: 'group-any-first',
    what: 'starts a group at messages that were dropped concurrently',
    scenario: 'withholding',
    seedsMax: 1_000,
    patches: [
      {
        file: STEP,
        find: `\${TAIL.first} = :first`,
        replace: '(#t = :first OR attribute_exists(#k))',
      },
    ],
  },
  {
    name: 'lane-without-floor',
    what: 'lets retention advance past the claims of a lane',
    scenario: 'lanes',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-lanes.ts',
        find: 'floor !== NO_CURSOR &&',
        replace: 'false &&',
      },
    ],
  },
  {
    name: 'lane-unscheduled',
    what: 'does not schedule the review of a lane',
    scenario: 'lanes',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-lanes.ts',
        find: 'reviewMs < leaseDueMs &&',
        replace: 'false &&',
      },
    ],
  },
  {
    name: 'review-drops-reservation',
    what: 'discards the reservation of a reviewed lane',
    scenario: 'lanes',
    seedsMax: 500,
    patches: [
      {
        file: 'lib/core/groups/plan-lanes.ts',
        find: 'reserved, unclaimed)',
        replace: 'unclaimed)',
      },
    ],
  },
  {
    name: 'lane-rows-stay-open',
    what: 'leaves the rows of a lane claim open to other receives',
    scenario: 'lanes',
    seedsMax: 500,
    patches: [
      { file: 'lib/core/groups/plan-lanes.ts', find: '({ ...row, lane: index })', replace: 'row' },
    ],
  },
  {
    name: 'seek-ignores-lanes',
    what: 'seeks while lanes hold claims',
    scenario: 'lanes',
    seedsMax: 500,
    patches: [{ file: SEEK, find: ' AND attribute_not_exists(#y)', replace: '' }],
  },
  {
    name: 'lane-apart-from-root',
    what: 'writes a lane and the root in separate requests',
    scenario: 'lanes',
    seedsMax: 500,
    patches: [
      {
        file: CHANGE,
        find: 'await table.transact(all, random.hex128())',
        replace:
          '(await Promise.all(all.map((step) => table.transact([step], random.hex128()))))[0]',
      },
    ],
  },
  {
    name: 'due-index-stays',
    what: 'keeps the index entry of an unparked row',
    scenario: 'lanes',
    seedsMax: 500,
    patches: [{ file: ROW, find: 'removed && removed !== added', replace: 'false' }],
  },
  {
    name: 'lost-is-done',
    what: 'assumes that a change succeeded when its response was lost',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: CHANGE,
        find: 'hot === undefined || !showsChange(hot.state, change)',
        replace: 'hot === undefined',
      },
    ],
  },
];
