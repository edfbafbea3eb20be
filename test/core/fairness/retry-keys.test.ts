import { expect, test } from 'vitest';
import { NOTES_MAX, retryKeysOf } from '../../../lib/core/fairness/retry-keys.ts';
import { changedState } from '../../../lib/core/groups/apply-change.ts';
import { fitsOneWrite, nextVersionOf } from '../../../lib/core/groups/group-change.ts';
import { newGroupState } from '../../../lib/core/groups/group-state.ts';
import { claimOf, NOW_MS, rowOf } from '../groups/views.ts';

const underKey = (offset: number, hash: number) =>
  rowOf([offset], { isParked: true, owner: { hash, sizeClass: 1 } });
const changed = (state, ...rows) =>
  rows.reduce((sum, one) => changedState(sum, { rows: [one] }), state);
const folded = (state) => changedState(state, { structure: nextVersionOf(state) });
const EMPTY = newGroupState(0, NOW_MS);

test('K19: a key leaves the list with the last retry of the group', () => {
  const parked = folded(changed(EMPTY, { after: underKey(0, 7) }));
  expect(parked.retryKeys).toHaveLength(1);

  expect(folded(changed(parked, { before: underKey(0, 7) }))).not.toHaveProperty('retryKeys');
});

test('K16: removing a row that the totals lack keeps the other keys listed', () => {
  const seen = folded(changed(EMPTY, { after: underKey(0, 7) }));
  const planned = folded(changed(seen, { before: underKey(1, 8) }));
  const stored = changed(planned, { after: underKey(1, 8) });

  expect(retryKeysOf(stored).filter(({ count }) => count > 0)).toMatchObject([
    { hash: 7, count: 1 },
  ]);
});

test('K19: counts stay exact in whatever order the notes are folded', () => {
  const others = Array.from({ length: NOTES_MAX }, (_, at) => ({ after: underKey(10 + at, 8) }));
  const state = changed(EMPTY, { after: underKey(0, 7) }, { after: underKey(1, 7) }, ...others, {
    before: underKey(0, 7),
  });
  // A table returns an item's attributes in any order.
  const reversed = { ...state, retryNotes: new Map([...state.retryNotes].reverse()) };

  expect(retryKeysOf(folded(folded(reversed))).find(({ hash }) => hash === 7)).toMatchObject({
    count: 1,
  });
});

test('K19: the notes that a write leaves or folds count towards the paths of its update', () => {
  const claims = Array.from({ length: 100 }, (_, at) => ({ before: claimOf([at]) }));
  const noted = changed(EMPTY, { after: underKey(0, 7) });

  expect(fitsOneWrite({ claims, structure: nextVersionOf(EMPTY) })).toBe(true);
  expect(fitsOneWrite({ claims, structure: nextVersionOf(noted) })).toBe(false);
  expect(fitsOneWrite({ claims, notes: noted.retryNotes })).toBe(false);
});
