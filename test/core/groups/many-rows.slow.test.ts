import { expect, test } from 'vitest';
import { countGroup } from '../../../lib/core/groups/group-counts.ts';
import { newGroupState } from '../../../lib/core/groups/group-state.ts';
import type { GroupView } from '../../../lib/core/groups/group-view.ts';
import { chooseFromRows } from '../../../lib/core/groups/next-messages.ts';
import { runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { GROUP_DEFAULTS } from '../../../lib/core/groups/parse-group.ts';
import { planReceive } from '../../../lib/core/groups/plan-receive.ts';
import { at } from '../../support/batches.ts';
import { hashOf, rowOf } from '../../support/groups/stored-groups.ts';

/** More than the argument limit of a call, and too many for a quadratic algorithm. */
const ROWS = 150_000;
const DUE_MS = 5_000;
const RECEIVER = { key: hashOf(1), request: hashOf(2), max: 3, leaseMs: 1_000, partition: 0 };

function viewAt(nowMs: number): GroupView {
  const next = at(2 * ROWS);
  const rows = Array.from({ length: ROWS }, (_, n) => rowOf([2 * n, 2 * n + 1], { dueMs: DUE_MS }));
  return {
    settings: GROUP_DEFAULTS,
    state: newGroupState(next, 0),
    rows,
    first: at(0),
    next,
    nowMs,
  };
}

test('S7 S10: many individually delayed rows are counted and waited for', () => {
  const view = viewAt(0);
  expect(countGroup(view, { parked: 0, dead: 0 })).toMatchObject({ ready: ROWS, oldest: 0 });
  // Any other group would park the rows first.
  const ordered = { ...view, settings: { ...GROUP_DEFAULTS, ordering: 'key' } };
  expect(planReceive(ordered, RECEIVER)).toMatchObject({ kind: 'nothing', againMs: DUE_MS });
});

test('S2 S13: the lowest offsets are delivered when all rows are due', () => {
  const view = viewAt(DUE_MS);
  const step = planReceive(view, RECEIVER);
  if (step.kind !== 'take' || step.source.kind !== 'rows') throw new Error(step.kind);
  const { candidates } = step.source;
  expect(chooseFromRows({ view }, candidates, 3)).toEqual(runsOf([0, 2, 4]));
  expect(chooseFromRows({ view, keyOf: String }, candidates, 3)).toEqual(runsOf([0, 2, 4]));
});
