import { expect, test } from 'vitest';
import { newGroupState } from '../../../lib/core/groups/group-state.ts';
import {
  planMovedLeases,
  planMovedRows,
  planStepEnd,
  withRecentUse,
} from '../../../lib/core/groups/plan-clock-step.ts';
import { claimOf, NOW_MS, rowOf, viewOf } from './views.ts';

const HOUR_MS = 3_600_000;
const USED_MS = NOW_MS + 10 * HOUR_MS;
const STEP = { settings: viewOf().settings, usedMs: USED_MS, nowMs: NOW_MS };

test.for([
  ['keeps the time that it had left', USED_MS + 9_000, NOW_MS + 9_000],
  ['that had ended is due now', USED_MS - 9_000, NOW_MS],
  ['that was moved stays', NOW_MS + 9_000, undefined],
  ['beyond half the step stays', USED_MS + 5 * HOUR_MS, undefined],
])('CL4: a lease or membership %s', ([, beforeMs, afterMs]) => {
  const before = claimOf([0], { deadlineMs: beforeMs });
  const { state } = viewOf({ claims: [before], state: { members: [{ untilMs: beforeMs }] } });
  const after = { ...before, deadlineMs: afterMs, revision: 1 };
  expect(planMovedLeases(state, STEP)).toEqual(
    afterMs ? [{ claims: [{ before, after }] }, { members: [{ untilMs: afterMs }] }] : [],
  );
});

test.for([
  ['a backoff keeps its length', { dueMs: USED_MS + 9_000 }, {}, NOW_MS + 9_000],
  ['a long overdue retry is due now', { dueMs: USED_MS - 8 * HOUR_MS }, {}, NOW_MS],
  ['a backoff by the new clock stays', { dueMs: NOW_MS + 9_000 }, {}, undefined],
  ["a worker's delay stays", { dueMs: USED_MS + 9_000, delays: 1 }, {}, undefined],
  ['an ended delay is due now', { dueMs: USED_MS - 1, delays: 1 }, {}, NOW_MS],
  [
    "push's backoff moves, although it exceeds the queue's",
    { dueMs: USED_MS + HOUR_MS, history: [] },
    { queue: {} },
    NOW_MS + HOUR_MS,
  ],
])('CL4: %s', ([, fields, own, dueMs]) => {
  const before = rowOf([0], fields);
  const step = { ...STEP, settings: { ...STEP.settings, ...own } };
  expect(planMovedRows(newGroupState(0, USED_MS), [before], step).changes).toEqual(
    dueMs ? [{ rows: [{ before, after: { ...before, dueMs } }] }] : [],
  );
});

test.for([
  [{ leaseDueMs: USED_MS + 5 }, { leaseDueMs: NOW_MS }],
  [{ drainUntilMs: USED_MS + 5 }, { drainUntilMs: NOW_MS }],
  [{ divertedUntilMs: USED_MS + 5 }, { divertedUntilMs: NOW_MS + 5 }],
  [{ isolatingUntilMs: USED_MS + 5 }, { isolatingUntilMs: NOW_MS + 5 }],
  [{ lanes: [{ reviewMs: USED_MS }] }, { lanes: [{ reviewMs: NOW_MS }] }],
  [{ queue: { usedMs: USED_MS } }, {}],
])('CL4 CL6: the last write of a correction changes %j by %j', ([state, changed]) => {
  expect(planStepEnd(viewOf({ state }).state, STEP)).toEqual({
    structure: { epoch: 1, version: 0, nextVersion: 1, usedMs: NOW_MS, ...changed },
  });
});

test.for([
  [300_000, undefined],
  [300_001, NOW_MS],
])('CL4: an extension %i ms after the last use records the use %s', ([agoMs, usedMs]) => {
  const view = viewOf({ state: { usedMs: NOW_MS - agoMs } });
  expect(withRecentUse(view, {}).structure?.usedMs).toBe(usedMs);
});
