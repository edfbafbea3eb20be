/** Checks a {@link GroupChange} against a group and applies it in memory. Every store must behave the same way. */

import { assert } from '../assert.ts';
import { withNotes } from '../fairness/retry-keys.ts';
import {
  classOf,
  type DeliveryRow,
  isKeyRetry,
  isLineRow,
  isQueueRetry,
  rowOffset,
} from './delivery-row.ts';
import {
  type ClaimChange,
  equalClaims,
  equalRows,
  type GroupChange,
  type RowChange,
  rowKey,
  type SettledClaim,
  type Structure,
} from './group-change.ts';
import {
  type Claim,
  type GroupState,
  type Member,
  newLaneState,
  ROW_SPAN,
  type RowTotals,
  SETTLED_MAX,
} from './group-state.ts';
import { countOf, endOfRuns } from './offset-runs.ts';

export interface GroupContent {
  readonly state: GroupState;
  /** The rows, by {@link rowKey}. */
  readonly rows: ReadonlyMap<string, DeliveryRow>;
  /** The lanes that were ever written. */
  readonly lanes?: ReadonlyMap<number, GroupState>;
}

/** Applies a change to a group in memory. Returns undefined on a conflict. */
export function applyGroupChange(
  { state, rows, lanes }: GroupContent,
  change: GroupChange,
): GroupContent | undefined {
  const changed = changedLanes(change, (index) => lanes?.get(index) ?? newLaneState(index));
  if (
    changed === undefined ||
    !preconditionsHold(state, change) ||
    !(change.rows ?? []).every((one) => matchesRow(rows, one))
  )
    return undefined;
  return {
    state: changedState(state, change),
    rows: changedRows(rows, change.rows ?? []),
    lanes: new Map([...(lanes ?? []), ...changed]),
  };
}

/** The new states of the lanes that the change touches, or undefined on a conflict. */
export function changedLanes(
  { lanes }: GroupChange,
  stateOf: (index: number) => GroupState,
): ReadonlyMap<number, GroupState> | undefined {
  const changed = new Map<number, GroupState>();
  for (const [index, change] of lanes ?? []) {
    const state = stateOf(index);
    if (!preconditionsHold(state, change)) return undefined;
    changed.set(index, changedState(state, change));
  }
  return changed;
}

/** Whether the state meets the change's preconditions. */
export function preconditionsHold(
  state: GroupState,
  { structure, members, claims = [], recount, revival }: GroupChange,
): boolean {
  if (revival !== undefined && revival.epoch !== state.epoch) return false;
  if (recount !== undefined)
    return recount.epoch === state.epoch && recount.rowsVersion === state.rowsVersion;
  if (structure !== undefined && !matchesVersion(state, structure)) return false;
  if (structure === undefined && !(members ?? []).every((one) => isMember(state, one)))
    return false;
  return claims.every(({ before, after }) => {
    if (before !== undefined) return equalClaims(state.claims.get(before.n), before);
    assert(
      structure !== undefined && after !== undefined,
      'a new claim requires a structural change',
    );
    return true;
  });
}

function matchesVersion(
  state: GroupState,
  { epoch, version, rowsVersion = state.rowsVersion }: Structure,
): boolean {
  if (rowsVersion !== state.rowsVersion) return false;
  return state.seeking === undefined && state.epoch === epoch && state.version === version;
}

function isMember({ members }: GroupState, { key }: Member): boolean {
  return members.some((one) => one.key === key);
}

/**
 * The state after a change. Pass `origin` if `state` is an intermediate result of changing it that no one else has; its
 * maps are then changed in place.
 */
export function changedState(state: GroupState, change: GroupChange, origin = state): GroupState {
  const { structure, members = [], claims = [], settled = [], rows = [], recount } = change;
  if (recount !== undefined) {
    const { needsRecount: _, ...rest } = state;
    return { ...rest, totals: recount.totals };
  }
  const base = structure === undefined ? state : changedStructure(state, structure);
  return {
    ...withNotes(base, change),
    totals: rows.length === 0 ? state.totals : totalsAfter(state.totals, rows),
    rowsVersion: state.rowsVersion + (rows.length > 0 ? 1 : 0),
    members: changedMembers(base.members, members),
    claims: changedClaims(state.claims, claims, origin.claims),
    settled: changedSettled(state.settled, settled, origin.settled),
  };
}

function changedSettled(
  before: GroupState['settled'],
  added: readonly SettledClaim[],
  shared: GroupState['settled'],
): GroupState['settled'] {
  if (added.length === 0) return before;
  const settled = writable(before, shared);
  for (const { n, hash } of added) settled.set(n % SETTLED_MAX, hash);
  return settled;
}

function writable<Value>(map: ReadonlyMap<number, Value>, shared: typeof map): Map<number, Value> {
  if (map !== shared && map instanceof Map) return map;
  // A third faster than the constructor.
  const copy = new Map<number, Value>();
  for (const [key, value] of map) copy.set(key, value);
  return copy;
}

function changedStructure(state: GroupState, structure: Structure): GroupState {
  const { nextVersion, gone = [], folded: _, ...fields } = structure;
  assert(nextVersion > state.version, 'the group version must increase');
  const {
    leaseDueMs,
    turns,
    keyTimes,
    retryKeys = [],
    gap,
    reserved = [],
    lanes = [],
    ...rest
  } = { ...state, ...fields };
  return {
    ...rest,
    version: nextVersion,
    members:
      gone.length === 0 ? state.members : state.members.filter(({ key }) => !gone.includes(key)),
    ...(typeof leaseDueMs === 'number' && { leaseDueMs }),
    ...(gap && { gap }),
    ...(turns && { turns }),
    ...(keyTimes && { keyTimes }),
    ...(retryKeys.length > 0 && { retryKeys }),
    ...(reserved.length > 0 && { reserved }),
    ...(lanes.length > 0 && { lanes }),
  };
}

function changedMembers(before: readonly Member[], changed: readonly Member[]): readonly Member[] {
  if (changed.length === 0) return before;
  const members = [...before];
  let isSorted = true;
  for (const member of changed) {
    const at = members.findIndex(({ key }) => key === member.key);
    isSorted &&= members[at]?.order === member.order;
    members[at < 0 ? members.length : at] = member;
  }
  return isSorted ? members : members.sort((a, b) => a.order - b.order);
}

function changedClaims(
  before: ReadonlyMap<number, Claim>,
  changes: readonly ClaimChange[],
  shared: ReadonlyMap<number, Claim>,
): ReadonlyMap<number, Claim> {
  if (changes.length === 0) return before;
  const claims = writable(before, shared);
  for (const one of changes)
    if (one.before !== undefined && one.before.n !== one.after?.n) claims.delete(one.before.n);
  for (const { after } of changes) if (after !== undefined) claims.set(after.n, after);
  let last = 0;
  for (const n of claims.keys()) {
    if (n < last) return new Map([...claims].sort(([a], [b]) => a - b));
    last = n;
  }
  return claims;
}

function matchesRow(rows: ReadonlyMap<string, DeliveryRow>, { before, after }: RowChange): boolean {
  if (before !== undefined) return equalRows(rows.get(rowKey(before)), before);
  assert(after !== undefined, 'a row change needs a before or an after value');
  return !rows.has(rowKey(after));
}

function changedRows(
  before: ReadonlyMap<string, DeliveryRow>,
  changes: readonly RowChange[],
): ReadonlyMap<string, DeliveryRow> {
  if (changes.length === 0) return before;
  const rows = new Map(before);
  for (const one of changes) if (one.before !== undefined) rows.delete(rowKey(one.before));
  for (const { after } of changes) if (after !== undefined) rows.set(rowKey(after), after);
  return rows;
}

export function totalsAfter(totals: RowTotals, changes: readonly RowChange[]): RowTotals {
  const sum = { ...totals };
  const add = (row: DeliveryRow, sign: number) => {
    const kind = classOf(row);
    if (kind === 'open') sum.openRows += sign;
    const isCold = kind === 'parked' || kind === 'dead';
    sum[isCold ? kind : 'open'] += sign * countOf(row.runs);
    if (isLineRow(row)) sum.inLines += sign * countOf(row.runs);
    if (isKeyRetry(row)) sum.underKeys += sign * countOf(row.runs);
    if (isQueueRetry(row)) sum.retrying += sign * countOf(row.runs);
    if (isCold && endOfRuns(row.runs) - rowOffset(row) > ROW_SPAN) sum.wideRows += sign;
  };
  for (const { before, after } of changes) {
    if (before) add(before, -1);
    if (after) add(after, 1);
  }
  return sum;
}
