/** A restore can keep a row under a key without the root's record of it. */
import { expect, test } from 'vitest';
import { retryKeysOf } from '../../../lib/core/fairness/retry-keys.ts';
import { changedState } from '../../../lib/core/groups/apply-change.ts';
import { rowChanges } from '../../../lib/core/groups/group-change.ts';
import { newGroupState } from '../../../lib/core/groups/group-state.ts';
import { planRewind, rewindOffset } from '../../../lib/core/groups/plan-rewind.ts';
import { NOW_MS, rowOf } from './views.ts';

const underKey = (offset: number, hash: number, dueMs = NOW_MS) =>
  rowOf([offset], { isParked: true, dueMs, owner: { hash, sizeClass: 1 } });
const ROWS = [underKey(0, 7), underKey(1, 8)];
const STATE = changedState(newGroupState(2, NOW_MS), { rows: rowChanges([], ROWS) });
const restored = (rows) => ({ state: STATE, rows, lanes: [], committing: [], first: 0, next: 2 });

test('K19: a group whose root lists every retry in time is sound', () => {
  expect(rewindOffset(restored(ROWS))).toBeUndefined();
});

test.for([
  ['under a key that the root lacks', underKey(1, 9)],
  ['due before the time of its key', underKey(1, 8, NOW_MS - 1)],
])('K19: a retry that is %s is listed by the repair', ([, row]) => {
  const group = restored([ROWS[0], row]);
  const from = rewindOffset(group);

  expect(from).toBe(2);
  expect(retryKeysOf(planRewind(group, from).state)).toMatchObject([
    { hash: 7, count: 1, dueMs: NOW_MS },
    { hash: row.owner.hash, count: 1, dueMs: row.dueMs },
  ]);
});
