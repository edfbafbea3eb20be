import { expect, test } from 'vitest';
import { newGroupState, newLaneState } from '../../../lib/core/groups/group-state.ts';
import { planMerge } from '../../../lib/core/queues/plan-merge.ts';
import { claimOf, groupSettings } from '../../support/groups/stored-groups.ts';

test('AM13: a merge skips a claim whose lane is no longer in use', () => {
  const claims = new Map([1, 2].map((n) => [n, claimOf(n, [n, n + 1])]));
  const state = { ...newGroupState(3, 0), claims };
  const view = { settings: groupSettings(), state, rows: [], first: 0, next: 3, nowMs: 0 };

  expect(planMerge(view, [newLaneState(1).version + 1, 1, 2])?.numbers).toEqual([1, 2]);
});
