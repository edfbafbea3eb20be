/** Builds the inputs of the pure planners, for table tests. */
import { FRESH } from '../../../lib/core/groups/delivery-row.ts';
import { NO_REQUEST, newGroupState } from '../../../lib/core/groups/group-state.ts';
import { offsetsOf, runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { GROUP_DEFAULTS } from '../../../lib/core/groups/parse-group.ts';

export const NOW_MS = 1_000_000_000;

export const listOf = (runs) => [...offsetsOf(runs)];

/** A history with one failure for each reason. */
export function failedWith(...reasons) {
  const history = reasons.map((reason) => ({ atMs: 0, reason }));
  return { ...FRESH, failures: reasons.length, history };
}

export const ISOLATED = failedWith('lease_expired', 'lease_expired', 'lease_expired');

export function rowOf(offsets, fields = {}) {
  return {
    ...failedWith('failed'),
    state: 'ready',
    dueMs: NOW_MS,
    epoch: 1,
    runs: runsOf(offsets),
    ...fields,
  };
}

export function claimOf(offsets, fields = {}) {
  return {
    n: offsets[0] + 1,
    order: 1,
    request: NO_REQUEST,
    runs: runsOf(offsets),
    first: offsets[0],
    end: offsets.at(-1) + 1,
    revision: 0,
    deadlineMs: NOW_MS + 30_000,
    expiries: 0,
    ofRows: false,
    isSingle: offsets.length === 1,
    ...fields,
  };
}

export function viewOf({ settings = {}, state = {}, claims = [], rows = [], next = 100 } = {}) {
  return {
    settings: { ...GROUP_DEFAULTS, ...settings },
    state: {
      ...newGroupState(next, NOW_MS),
      claims: new Map(claims.map((claim) => [claim.n, claim])),
      ...state,
    },
    rows,
    first: 0,
    next,
    nowMs: NOW_MS,
  };
}
