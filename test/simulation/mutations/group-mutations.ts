/** How groups are changed, sought, and held to what they have not seen (PROTOCOL R15, T8). */
import type { Mutation } from './mutation.ts';

const UPDATE = 'lib/aws/groups/group-update.ts';
const CHANGE = 'lib/aws/groups/change-group.ts';
const ROW = 'lib/aws/groups/row-item.ts';
const SEEK = 'lib/aws/groups/seek-group.ts';
const SEEK_ROWS = 'lib/aws/groups/seek-rows.ts';
const STEP = 'lib/aws/groups/group-step.ts';
const RETAIN = 'lib/aws/segments/retain-stream.ts';
const CLAIM = 'lib/core/groups/plan-claim.ts';
const RECEIVE = 'lib/core/groups/plan-receive.ts';
const SETTLE = 'lib/core/groups/plan-settlement.ts';

/** As it stands in the source, where it is a template. */
const template = (text: string) => text.replaceAll('$<', ['$', '{'].join('')).replaceAll('>$', '}');
const VERSION = template('  builder.condition(`#x = $<builder.value(numberValue(version))>$`);\n');
const AS_READ = template(
  'builder.condition(`$<pathOf(before.n)>$ = $<builder.value(claimValue(before))>$`);',
);
const IS_THERE = template('builder.condition(`attribute_exists($<pathOf(before.n)>$)`);');
const ALREADY = 'state.settled.get(n % SETTLED_MAX) === hash';

export const GROUP_MUTATIONS: readonly Mutation[] = [
  {
    name: 'claim-any-version',
    what: 'claims although others have claimed since',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [{ file: UPDATE, find: VERSION, replace: '' }],
  },
  {
    name: 'claim-any-state',
    what: 'settles and takes over claims that were changed since',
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
    what: 'settles claims that others have taken over',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [{ file: UPDATE, find: AS_READ, replace: 'pathOf(before.n);' }],
  },
  {
    name: 'rows-apart',
    what: 'writes rows behind the claim, not with it',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: CHANGE,
        find: '  const result = await transactTracked',
        replace:
          "  if (update) { const one = outcomeOfUpdate(await context.table.update(update, 'once')); if (one.kind === 'done') await context.table.transact(steps, context.random.hex128()); return one; }\n  const result = await transactTracked",
      },
    ],
  },
  {
    name: 'row-stays',
    what: 'leaves the row of a message that succeeded',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      { file: SETTLE, find: 'planMoves(claim.ofRows ? rows : [],', replace: 'planMoves([],' },
    ],
  },
  {
    name: 'settled-by-number',
    what: 'takes a settlement for repeated whatever it said',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [
      { file: SETTLE, find: ALREADY, replace: 'state.settled.has(n % SETTLED_MAX)' },
      { file: SETTLE, find: 'claim.last === hash', replace: 'claim.last !== undefined' },
    ],
  },
  {
    name: 'gone-is-settled',
    what: 'takes a claim that is gone for settled',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [{ file: SETTLE, find: ALREADY, replace: 'hash !== undefined' }],
  },
  {
    name: 'sought-at-once',
    what: 'moves the cursor before the rows are gone',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      { file: SEEK, find: '#q = :target', replace: '#n = :target' },
      { file: SEEK, find: 'await endSeek(context, hot)', replace: 'undefined' },
    ],
  },
  {
    name: 'late-helper',
    what: 'lets who ends a seek late take rows of later ones',
    scenario: 'grouping',
    seedsMax: 2_000,
    patches: [{ file: SEEK_ROWS, find: 'row.epoch < cut.epoch && ', replace: '' }],
  },
  {
    name: 'seek-keeps-claims',
    what: 'seeks with claims that are open',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [{ file: SEEK, find: '#c = :none, #d = :none', replace: '#d = :none' }],
  },
  {
    name: 'claim-while-seeking',
    what: 'claims while a seek is under way',
    scenario: 'grouping',
    seedsMax: 1_000,
    patches: [
      { file: UPDATE, find: "  builder.condition('attribute_not_exists(#q)');\n", replace: '' },
      {
        file: 'lib/aws/groups/group-cache.ts',
        find: 'await endSeek(this.#context, hot);',
        replace: 'return { entry, state: hot.state };',
      },
    ],
  },
  {
    name: 'row-any-state',
    what: 'writes rows that are not as they were read',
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
    what: 'makes another member active and leaves the claims',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: RECEIVE,
        find: 'renumbered(view, others, { order: member.order })',
        replace: '{ structure: nextStructure(view), claims: [] }',
      },
    ],
  },
  {
    name: 'keys-not-looked-at',
    what: 'gives messages whose key is out or waits',
    scenario: 'grouping',
    seedsMax: 300,
    patches: [
      {
        file: CLAIM,
        find: 'keyOf === undefined ? { deliverable: matched, blocked: NO_OFFSETS }',
        replace: 'view !== undefined ? { deliverable: matched, blocked: NO_OFFSETS }',
      },
    ],
  },
  {
    name: 'request-not-looked-for',
    what: 'gives more to a request that was answered already',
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
    name: 'nacked-key-stays-out',
    what: 'leaves the later ones of a key out that is given back',
    scenario: 'grouping',
    seedsMax: 2_000,
    patches: [
      {
        file: SETTLE,
        find: 'isOrdered ? successorsInKey(unselected, selected, keyOf)',
        replace: 'isOrdered && !keyOf ? successorsInKey(unselected, selected, keyOf)',
      },
    ],
  },
  {
    name: 'group-not-counted',
    what: 'makes groups without telling who drops messages',
    scenario: 'withholding',
    seedsMax: 300,
    patches: [
      { file: STEP, find: 'SET #j = #j + :one', replace: 'SET #j = if_not_exists(#j, :one)' },
    ],
  },
  {
    name: 'drop-any-groups',
    what: 'drops messages though groups came to hold them',
    scenario: 'withholding',
    seedsMax: 1_000,
    patches: [{ file: RETAIN, find: 'respectGroups: true', replace: 'respectGroups: false' }],
  },
  {
    name: 'group-any-first',
    what: 'begins groups at messages that were dropped meanwhile',
    scenario: 'withholding',
    seedsMax: 1_000,
    patches: [
      {
        file: STEP,
        find: "'#i = :id AND #t = :first'",
        replace: "'#i = :id AND (#t = :first OR attribute_exists(#k))'",
      },
    ],
  },
  {
    name: 'lane-without-floor',
    what: 'lets retention pass the claims of a lane',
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
    what: 'takes a change whose answer was lost for done',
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
