/** The decisions by which a queue's limits remove no more than they must. */
import { expect, test } from 'vitest';
import { runsOfRows } from '../../../lib/core/groups/delivery-row.ts';
import { NO_TOTALS, newGroupState } from '../../../lib/core/groups/group-state.ts';
import { runOf, runsOf, unionOf } from '../../../lib/core/groups/offset-runs.ts';
import { planIndex, planUniformExpiry } from '../../../lib/core/queues/plan-index.ts';
import {
  abandonedAtMs,
  lengthOf,
  nextSweepTask,
  overflowOrder,
  planRemoval,
  queueView,
  withOffers,
} from '../../../lib/core/queues/plan-sweep.ts';
import { groupSettingsOf } from '../../../lib/core/queues/queue-settings.ts';
import { indexKey, NEW_QUEUE } from '../../../lib/core/queues/queue-state.ts';
import { rowOf } from '../../support/groups/stored-groups.ts';
import { range } from '../../support/read/read-steps.ts';

const NOW_MS = 1_000_000;
const WAITING = { limits_apply_to: 'waiting' };

/** Five indexed messages, and a consumer with room for two. */
function viewOf(declared, { queue, state, ...more } = {}) {
  const gateway = { consumers: { server: { capacity: 2, stated_ms: NOW_MS } } };
  const settings = groupSettingsOf({ declared, gateway });
  const indexed = { ...NEW_QUEUE, key: indexKey(settings.queue), indexed: 5, ...queue };
  const whole = { ...newGroupState(0, NOW_MS), queue: indexed, ...state };
  return queueView({ settings, state: whole, rows: [], first: 0, next: 5, nowMs: NOW_MS, ...more });
}

const rowsAfter = ({ rows }, state) =>
  rows.flatMap(({ after }) => (after?.state === state ? after : []));
const queueAfterTask = (view) => nextSweepTask(view).change.structure.queue;

test('Q13: a length limit counts neither leased messages nor those that a consumer can take', () => {
  const claims = new Map([[1, { runs: runOf(0, 1), deadlineMs: 2 * NOW_MS }]]);
  const view = viewOf({ ...WAITING, max_length: 1 }, { state: { claims, claimed: 1 } });
  expect(nextSweepTask(view)).toEqual({ kind: 'maxlen', excess: 1 });
  expect(unionOf(overflowOrder(view, [], 'maxlen'))).toEqual(runOf(3, 5));
});

test('Q13: a retry counts once towards the length, and takes no credit', () => {
  const state = { claimed: 1, totals: { ...NO_TOTALS, parked: 1, retrying: 1 } };
  expect(lengthOf(viewOf({ ...WAITING, max_length: 1 }, { state }))).toBe(3);
});

test('Q13: messages that arrive while a consumer has credit do not expire', () => {
  const view = withOffers(viewOf({ ...WAITING, message_ttl: 0 }, { queue: { indexed: 0 } }));
  const expiry = { range: { first: 0, end: 5, dueMs: NOW_MS }, late: runOf(0, 5), parked: [] };
  expect(view.state.queue.offered).toEqual(runOf(0, 2));
  expect(runsOfRows(rowsAfter(planUniformExpiry(view, expiry), 'dead'))).toEqual(runOf(2, 5));
});

test('Q13: a limit on bytes first leaves out the offered messages, and then spares them', () => {
  const offered = runOf(0, 1);
  const of = (queue) =>
    viewOf({ ...WAITING, max_length_bytes: 9 }, { queue: { offered, ...queue } });
  expect(nextSweepTask(of({ bytes: 10 }))).toEqual({ kind: 'uncount', runs: offered });
  expect(nextSweepTask(of({ bytes: 8, uncounted: offered }))).toBeUndefined();
  expect(unionOf(overflowOrder(of(), [], 'maxlenbytes'))).toEqual(runOf(1, 5));
});

test('Q5: only the lowest priority overflows', () => {
  const rows = [0, 1].map((rank) => rowOf([rank, rank + 1], { rank, dueMs: 0 }));
  const view = viewOf({ max_priority: 1 }, { rows, state: { claimed: 5 } });
  expect(unionOf(overflowOrder(view, [], 'maxlen'))).toEqual(runOf(1, 2));
});

test('Q5: bytes that no message has, or that were counted by another rule, cause no overflow', () => {
  const limit = { max_length_bytes: 9 };
  const emptied = viewOf(limit, { queue: { bytes: 50 }, state: { claimed: 5 } });
  expect(queueAfterTask(emptied).bytes).toBe(0);
  const changed = viewOf({ ...limit, ...WAITING }, { queue: emptied.queue });
  expect(queueAfterTask(changed)).toMatchObject({ bytes: 0, indexed: 0 });
});

test('Q5: an expiry frees the bytes of its messages, and counts no others again', () => {
  const view = viewOf({ max_length_bytes: 50, message_ttl: 1 }, { queue: { bytes: 50 } });
  const messages = range(0, 5).map((offset) => ({
    offset,
    bytes: 10,
    timeMs: offset < 2 ? 0 : NOW_MS,
    expirationMs: Number.POSITIVE_INFINITY,
  }));
  const whole = { first: 0, end: 5, dueMs: NOW_MS };
  const { change } = planIndex(view, {
    ...whole,
    messages,
    lost: [],
    parked: [],
    skipped: [whole],
  });
  expect(change.structure.queue.bytes).toBe(30);
  expect(planUniformExpiry(view, { range: whole, late: runOf(0, 2), parked: [] })).toBeUndefined();
});

test('Q4: a removal that splits a row into many runs keeps each other message', () => {
  const everyOther = (first) => runsOf(range(0, 1_100).map((at) => first + 2 * at));
  const view = viewOf({}, { next: 2_200 });
  const change = planRemoval(view, { runs: everyOther(1), parked: [], reason: 'expired' });
  expect(rowsAfter(change, 'ready').flatMap(({ runs }) => runs)).toEqual(everyOther(0));
});

test('CL6: a clock that is behind the last use ends only an empty queue', () => {
  const queue = { usedMs: 2 * NOW_MS };
  expect(abandonedAtMs(viewOf({ expires: 5 }, { queue }))).toBe(2 * NOW_MS + 5);
  expect(abandonedAtMs(viewOf({ expires: 5 }, { queue, next: 0 }))).toBe(NOW_MS + 1_005);
});

test('Q7: a queue is not abandoned without expires, or before its first recorded use', () => {
  for (const view of [viewOf({}, { queue: { usedMs: 1 } }), viewOf({ expires: 5 })])
    expect(abandonedAtMs(view)).toBe(Number.POSITIVE_INFINITY);
});

test('Q5: a page that needs several writes counts only the bytes of those indexed so far', () => {
  const view = viewOf(
    { max_priority: 255, max_length_bytes: 999 },
    { queue: { indexed: 0 }, next: 200 },
  );
  const messages = range(0, 200).map((offset) => ({
    offset,
    bytes: 1,
    priority: offset + 1,
    timeMs: NOW_MS,
    expirationMs: 1,
  }));
  const whole = { first: 0, end: 200, dueMs: NOW_MS };
  const { change, end } = planIndex(view, {
    ...whole,
    messages,
    lost: [],
    parked: [],
    skipped: [whole],
  });
  expect(end).toBeLessThan(100);
  expect(change.structure.queue).toMatchObject({ indexed: end, bytes: end });
});
