/** Expression cases for the store's group writes: claims, settlements, members, seeks and rows. */

import { changedState } from '../../../lib/core/groups/apply-change.ts';
import type { GroupChange } from '../../../lib/core/groups/group-change.ts';
import { type GroupState, newGroupState } from '../../../lib/core/groups/group-state.ts';
import { groupUpdate } from '../../../lib/stores/aws/groups/group-update.ts';
import {
  claimPath,
  claimValue,
  encodeNewHot,
  memberPath,
  memberValue,
  settledPath,
  settledValue,
} from '../../../lib/stores/aws/groups/hot-item.ts';
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import { at } from '../../support/batches.ts';
import {
  claimOf,
  groupIdOf,
  hashOf,
  memberOf,
  structureOf,
} from '../../support/groups/stored-groups.ts';
import { B, M, N } from './expression-case.ts';
import type { ProtocolCase } from './protocol-case.ts';

const ID = groupIdOf(1);
const [ONE, TWO] = [claimOf(1, [0, 10], { request: hashOf(5) }), claimOf(2, [10, 20])];
const STATE: GroupState = {
  ...newGroupState(at(20), 1_000),
  version: 2,
  members: [memberOf(1), memberOf(2)],
  active: 1,
  claims: new Map([
    [1, ONE],
    [2, TWO],
  ]),
  settled: new Map([[3, hashOf(3)]]),
  leaseDueMs: 9_000,
};
const NEXT = structureOf(STATE);

/** Encodes the state as a table item. */
function hotOf(state: GroupState): Item {
  const { k: _k, s: _s, ...rest } = encodeNewHot(ID, state, 1);
  const entries = <Value>(
    values: Iterable<Value>,
    entry: (value: Value) => [string, Item[string]],
  ) => M(Object.fromEntries([...values].map(entry)));
  return {
    ...rest,
    ...(state.seeking !== undefined && { q: N(state.seeking) }),
    ...(state.active !== undefined && { a: N(state.active) }),
    ...(state.leaseDueMs !== undefined && { l: N(state.leaseDueMs) }),
    m: entries(state.members, (one) => [memberPath(one.key), memberValue(one)]),
    c: entries(state.claims.values(), (one) => [claimPath(one.n), claimValue(one)]),
    d: entries(state.settled, ([n, hash]) => [settledPath(n), settledValue(hash)]),
  };
}

interface GroupCase {
  readonly name: string;
  readonly change: GroupChange;
  /** A state in which the condition fails. */
  readonly refused: GroupState;
}

/** The expression must produce the same state as the core function. */
function caseOf({ name, change, refused }: GroupCase): ProtocolCase {
  const { update = '', condition = '', names = {}, values = {} } = groupUpdate(ID, change) ?? {};
  const to = hotOf(changedState(STATE, change));
  return {
    name,
    update,
    condition,
    names,
    values,
    on: hotOf(STATE),
    to,
    refusedOn: hotOf(refused),
  };
}

const LATER = { ...STATE, version: 3 };
const SEEKING = { ...STATE, seeking: at(5) };
const OTHERS = { ...STATE, claims: new Map([[2, TWO]]) };
const { leaseDueMs: _noted, ...UNNOTED } = SEEKING;
const SOUGHT = { ...UNNOTED, epoch: 2, version: 3, claims: new Map(), settled: new Map() };
const { seeking: _target, ...ENDED } = { ...SOUGHT, claimed: at(5) };
const THREE = claimOf(3, [20, 30]);

export const GROUP_CASES: readonly ProtocolCase[] = [
  ...[
    {
      name: 'a claim, with a note of its lease',
      change: {
        structure: { ...NEXT, claimed: at(30), active: 2, usedMs: 5_000, leaseDueMs: 7_000 },
        members: [memberOf(2, 90_000)],
        claims: [{ after: THREE }],
      },
      refused: LATER,
    },
    { name: 'a claim while a seek is under way', change: { structure: NEXT }, refused: SEEKING },
    {
      name: 'members that go, and no note any more',
      change: { structure: { ...NEXT, gone: [hashOf(1), hashOf(9)], leaseDueMs: null } },
      refused: { ...STATE, epoch: 2 },
    },
    {
      name: 'a claim that is taken over',
      change: { structure: NEXT, claims: [{ before: ONE, after: { ...ONE, n: 3, order: 2 } }] },
      refused: { ...STATE, claims: new Map([[1, { ...ONE, deadlineMs: 99_000 }]]) },
    },
    {
      name: 'a claim that is settled',
      change: { claims: [{ before: ONE }], settled: [{ n: 1, hash: hashOf(8) }] },
      refused: OTHERS,
    },
    {
      name: 'a claim that is settled in part',
      change: { claims: [{ before: ONE, after: { ...ONE, revision: 1, last: hashOf(8) } }] },
      refused: { ...STATE, claims: new Map([[1, { ...ONE, revision: 1 }]]) },
    },
    {
      name: 'a settlement and a claim',
      change: {
        structure: { ...NEXT, claimed: at(30) },
        claims: [{ before: ONE }, { after: THREE }],
        settled: [{ n: 1, hash: hashOf(8) }],
      },
      refused: OTHERS,
    },
    {
      name: 'a member that renews itself',
      change: { members: [memberOf(1, 90_000)] },
      refused: { ...STATE, members: [memberOf(2)] },
    },
  ].map(caseOf),
  {
    name: 'a seek of a group, its first step',
    update: 'SET #e = :next, #x = #x + :one, #q = :target, #c = :none, #d = :none REMOVE #l',
    condition: '#e = :epoch',
    values: { ':next': N(2), ':one': N(1), ':target': N(5), ':none': M({}), ':epoch': N(1) },
    on: hotOf(STATE),
    to: hotOf(SOUGHT),
    refusedOn: hotOf({ ...STATE, epoch: 2 }),
  },
  {
    name: 'a seek of a group, its last step',
    update: 'SET #n = :target REMOVE #q',
    condition: '#e = :epoch AND #q = :target',
    values: { ':target': N(5), ':epoch': N(2) },
    on: hotOf(SOUGHT),
    to: hotOf(ENDED),
    refusedOn: hotOf({ ...SOUGHT, epoch: 3 }),
  },
  {
    name: 'what makes groups hold more',
    update: 'SET #j = #j + :one',
    condition: '#i = :id AND #t = :first',
    values: { ':one': N(1), ':id': B(1), ':first': N(3) },
    on: { i: B(1), t: N(3), j: N(0) },
    to: { i: B(1), t: N(3), j: N(1) },
    refusedOn: { i: B(1), t: N(4), j: N(0) },
  },
  {
    name: 'a row as it was read',
    update: 'SET #c = :after',
    condition: '#c = :row',
    values: { ':after': B(1, 2), ':row': B(1, 3) },
    on: { c: B(1, 3) },
    to: { c: B(1, 2) },
    refusedOn: 'absent',
  },
];
