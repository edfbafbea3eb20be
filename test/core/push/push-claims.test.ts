import { expect, test } from 'vitest';
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import { NO_TOTALS } from '../../../lib/core/groups/group-state.ts';
import { parseGroup } from '../../../lib/core/groups/parse-group.ts';
import { waitingRetriesOf } from '../../../lib/core/push/push-claims.ts';
import { findProbe } from '../../../lib/core/push/push-picker.ts';

test.each([
  [1_023, 4_999],
  [1_024, 0],
])('PU11: after %i skips, the probe for the newest message takes offset %i', (length, from) => {
  const reserved = Array.from({ length }, (_, at) => ({ first: 2 * at, count: 1 }));
  const state = { claimed: 4_000, claims: new Map(), reserved };
  const view = {
    settings: parseGroup({}).settings,
    state,
    rows: [],
    first: 0,
    next: 5_000,
    nowMs: 0,
  };

  expect(findProbe(view, { fresh: 'newest' })).toEqual({
    kind: 'fresh',
    from,
    end: from + 1,
  });
});

const retryRow = (first, dueMs, fields = {}) => ({
  ...FRESH,
  failures: 1,
  state: 'ready',
  epoch: 0,
  dueMs,
  runs: [{ first, count: 2 }],
  ...fields,
});

function viewWith({ settings = {}, state = {}, rows = [], parked = [] }) {
  const totals = { ...NO_TOTALS, underKeys: state.retryKeys?.length ?? 0 };
  return {
    settings: parseGroup(settings).settings,
    state: { epoch: 0, claimed: 100, claims: new Map(), totals, ...state },
    rows,
    parked,
    first: 0,
    next: 100,
    nowMs: 1_000,
  };
}

test('PU7: a receipt lists the open and the parked retries, but no untried message', () => {
  const rows = [retryRow(0, 500), retryRow(2, 0, { failures: 0 })];
  const parked = [retryRow(4, 9_000, { isParked: true })];

  expect(waitingRetriesOf(viewWith({ rows, parked }))).toEqual([
    { dueMs: 500, count: 2 },
    { dueMs: 9_000, count: 2 },
  ]);
});

test('PU7: the retries under a key count as one, until some are unparked', () => {
  const retryKeys = [7, 8].map((hash) => ({ hash, count: 50, dueMs: hash, sample: 10 }));
  const rows = [retryRow(0, 500, { owner: { hash: 7, sizeClass: 4 } })];

  expect(waitingRetriesOf(viewWith({ state: { retryKeys }, rows }))).toEqual([
    { dueMs: 500, count: 2 },
    { dueMs: 8, count: 1 },
  ]);
});

test.each([
  [1, []],
  [2, [{ dueMs: 500, count: 2 }]],
])(
  'PU7: with one message in flight and a limit of %i, a key has the retries %j',
  (limit, retries) => {
    const claim = { n: 1, first: 2, runs: [{ first: 2, count: 1 }], deadlineMs: 9_000 };
    const lines = [{ hash: 7, sizeClass: 4, runs: [{ first: 0, count: 3 }] }];
    const view = viewWith({
      settings: { max_in_flight_per_key: limit },
      state: { claims: new Map([[1, claim]]), turns: { scanMs: 0, lines } },
      rows: [retryRow(0, 500)],
    });

    expect(waitingRetriesOf(view)).toEqual(retries);
  },
);
