/** A sweep applies a queue's leases, limits and expiry, one bounded write at a time (SPEC Q4-Q6, PROTOCOL R23). */

import { assert } from '../assert.ts';
import type { DeathReason } from '../dead-letters/outbox.ts';
import { type DeliveryRow, runsOfRows } from '../groups/delivery-row.ts';
import { deadInQueue, isOverLimit } from '../groups/fail-delivery.ts';
import { type GroupChange, planWhatFits, rowChanges } from '../groups/group-change.ts';
import {
  allViews,
  expiredClaims,
  type GroupView,
  idleRows,
  inFlightRuns,
  scannedTo,
  unscannedRuns,
} from '../groups/group-view.ts';
import {
  belowOffset,
  common,
  countOf,
  endOfRuns,
  firstOf,
  type OffsetRuns,
  runOf,
  unionOf,
  without,
} from '../groups/offset-runs.ts';
import { expireClaims, nextStructure } from '../groups/plan-maintenance.ts';
import { parkNewRows } from '../groups/plan-parking.ts';
import { type Offset, offset } from '../log/ids.ts';
import { leadingRuns, waitingRow, waitingRuns } from './queue-order.ts';
import {
  countsBytes,
  EMPTY_INDEX,
  indexKey,
  isBounded,
  isExpiring,
  isRegulated,
  NEW_QUEUE,
  type QueueRules,
  type QueueState,
} from './queue-state.ts';

export interface QueueView extends GroupView {
  readonly rules: QueueRules;
  readonly queue: QueueState;
}

/** A sweep ignores later publishes and expiries, so it ends however busy the queue is. */
export interface Horizon {
  readonly next: Offset;
  readonly nowMs: number;
  /** Puts off long index tasks, unless they affect this many messages at the head of the queue. */
  readonly enough?: number;
}

export function queueView(view: GroupView, horizon: Horizon = view): QueueView {
  const { queue = NEW_QUEUE, claimed } = view.state;
  const rules = view.settings.queue;
  assert(rules !== undefined, 'the group does not belong to a queue');
  const next = isRegulated(rules)
    ? offset(Math.max(Math.min(horizon.next, view.next), claimed, queue.indexed))
    : view.next;
  return { ...view, rules, queue, next };
}

/** Waiting and leased messages. Without lanes it depends only on the root, so it is exact. */
export function depthOf(view: GroupView): number {
  const outsideRows = allViews(view).flatMap((one) => [
    ...unscannedRuns(one),
    ...[...one.state.claims.values()].flatMap(({ ofRows, runs }) => (ofRows ? [] : runs)),
  ]);
  return countOf(unionOf(outsideRows)) + view.state.totals.open + view.state.totals.parked;
}

export function leasedRuns(view: GroupView): OffsetRuns {
  return unionOf(...allViews(view).map(inFlightRuns));
}

/** Account for the remaining messages in [first, end). */
export interface IndexTask {
  readonly kind: 'index';
  readonly cause: 'fresh' | 'returned' | 'due';
  readonly first: number;
  readonly end: number;
}

export type SweepTask =
  | { readonly kind: 'write'; readonly change: GroupChange }
  | { readonly kind: 'over_limit'; readonly runs: OffsetRuns }
  | IndexTask
  | { readonly kind: 'maxlen' | 'maxlenbytes'; readonly excess: number };

export function nextSweepTask(view: QueueView, horizon: Horizon = view): SweepTask | undefined {
  const expired = expiredClaims(view);
  if (expired.length > 0)
    return { kind: 'write', change: planWhatFits(expired, (some) => expireClaims(view, some)) };
  const rows = view.rows.filter((row) => isOverLimit(row, view.settings));
  const [over] = idleRows({ ...view, rows });
  if (over) return { kind: 'over_limit', runs: over.runs };
  const change = resetIndex(view, horizon);
  if (change) return { kind: 'write', change };
  const tasks = indexTasks(view, horizon);
  // An incomplete index could make a limit remove too much.
  if (tasks.length === 0) return overflowTask(view);
  return horizon.enough === undefined ? tasks[0] : firstNeeded(view, tasks, horizon.enough);
}

function resetIndex(view: QueueView, { nowMs }: Horizon): GroupChange | undefined {
  const { queue, rules } = view;
  const key = indexKey(rules);
  if (key !== queue.key) {
    // A new TTL leaves the priorities and sizes valid.
    const isKept = key !== '' && queue.indexed > 0 && countsBytes(key) === countsBytes(queue.key);
    const expiries = isExpiring(rules) ? [{ first: 0, end: queue.indexed, dueMs: nowMs }] : [];
    return withQueueState(view, { ...(isKept ? { expiries, overdue: [] } : EMPTY_INDEX), key });
  }
  // A lost message, or a settlement that raced with a new limit, leaves its size behind.
  if (queue.bytes !== 0 && depthOf({ ...view, next: offset(queue.indexed) }) === 0)
    return withQueueState(view, { bytes: 0 });
  return undefined;
}

function indexTasks(view: QueueView, { nowMs }: Horizon): readonly IndexTask[] {
  const { queue, next } = view;
  if (queue.key === '') return [];
  const returned = queue.overdue.length === 0 ? [] : without(queue.overdue, leasedRuns(view));
  const task = (cause: IndexTask['cause'], first: number, end: number) =>
    first < end ? [{ kind: 'index', cause, first, end } as const] : [];
  return [
    ...task('fresh', queue.indexed, next),
    ...task('returned', firstOf(returned) ?? 0, endOfRuns(returned)),
    ...queue.expiries.flatMap(({ first, end, dueMs }) =>
      dueMs <= nowMs ? task('due', first, end) : [],
    ),
  ];
}

/** A task of up to this many offsets takes one step, and is never put off. */
const SHORT_TASK = 64;

function firstNeeded(
  view: QueueView,
  tasks: readonly IndexTask[],
  enough: number,
): IndexTask | undefined {
  const { parked = [], rules } = view;
  if (parked === 'stale') return tasks[0];
  const head = unionOf(leadingRuns(waitingRuns(view, parked), enough));
  for (const task of tasks) {
    if (task.end - task.first <= SHORT_TASK) return task;
    const needed = firstOf(common(head, runOf(task.first, task.end)));
    // Any fresh message may belong at the head of a priority queue.
    const mayOvertake = task.cause === 'fresh' && rules.maxPriority > 0 && enough > 0;
    if (needed === undefined && !mayOvertake) continue;
    return task.cause === 'fresh' ? task : { ...task, first: needed ?? task.first };
  }
  return undefined;
}

function overflowTask(view: QueueView): SweepTask | undefined {
  const { rules, queue } = view;
  if (!rules.dropsHead || !isBounded(rules)) return undefined;
  const depth = depthOf(view);
  if (depth <= countOf(leasedRuns(view))) return undefined;
  if (rules.maxLength !== null && depth > rules.maxLength)
    return { kind: 'maxlen', excess: depth - rules.maxLength };
  if (rules.maxBytes !== null && queue.bytes > rules.maxBytes)
    return { kind: 'maxlenbytes', excess: queue.bytes - rules.maxBytes };
  return undefined;
}

export function withQueueState(
  view: GroupView,
  fields: Partial<QueueState>,
  change: GroupChange = {},
): GroupChange {
  const queue = { ...(change.structure?.queue ?? view.state.queue ?? NEW_QUEUE), ...fields };
  return { ...change, structure: { ...nextStructure(view), ...change.structure, queue } };
}

export interface Removal {
  /** Waiting messages. */
  readonly runs: OffsetRuns;
  /** Includes every parked row that has one of them. */
  readonly parked: readonly DeliveryRow[];
  /** Without a reason, the messages are discarded instead of dead-lettered. */
  readonly reason?: DeathReason;
  /** Fresh messages to move into rows in the same write. */
  readonly sorted?: readonly DeliveryRow[];
}

/** Removals fragment a row, so it is split to keep its item small. */
const ROW_RUNS_MAX = 1_024;

/** Fresh messages that the cursor has to pass become a row. */
export function planRemoval(
  view: GroupView,
  { runs, parked, reason, sorted = [] }: Removal,
): GroupChange {
  const fresh = unscannedRuns(view);
  const taken = unionOf(common(runs, fresh), runsOfRows(sorted));
  const end = endOfRuns(taken);
  const passed = waitingRow(view, without(belowOffset(fresh, end), taken));
  const touched = [...view.rows, ...parked].filter((row) => common(row.runs, runs).length > 0);
  const after = [...touched, passed, ...sorted].flatMap((row) => {
    const left = without(row.runs, runs);
    return Array.from({ length: Math.ceil(left.length / ROW_RUNS_MAX) }, (_, at) => ({
      ...row,
      runs: left.slice(at * ROW_RUNS_MAX, (at + 1) * ROW_RUNS_MAX),
    }));
  });
  const explained = touched.filter((row) => row.reason !== '');
  const parts = [...explained, { runs: without(runs, runsOfRows(explained)), reason: '' }];
  const dead = [...Map.groupBy(parts, (part) => part.reason)].flatMap(([stated, alike]) => {
    const own = common(runsOfRows(alike), runs);
    if (!reason || own.length === 0) return [];
    return { ...waitingRow(view, own), ...deadInQueue({ reason: stated }, reason, view.nowMs) };
  });
  return {
    structure: { ...nextStructure(view), ...scannedTo(view.state, end) },
    rows: parkNewRows(view, rowChanges(touched, [...after, ...dead]), fresh),
  };
}

/** Whether a use at `nowMs` must be recorded (SPEC Q7). */
export function isUseUnrecorded({ rules, queue }: QueueView, nowMs: number): boolean {
  return rules.expiresMs !== null && queue.usedMs < nowMs;
}

/** Counts a settlement as use, or a job that outlasts `expires` would leave its queue abandoned. */
export function withUse(view: QueueView, change: GroupChange): GroupChange {
  const { nowMs, rules } = view;
  return isUseUnrecorded(view, nowMs - (rules.expiresMs ?? 0) / 10)
    ? withQueueState(view, { usedMs: nowMs }, change)
    : change;
}

/** When the queue is deleted unless it is used. Open claims and unsent dead letters keep it. */
export function abandonedAtMs({ settings, state }: Pick<GroupView, 'settings' | 'state'>): number {
  const expiresMs = settings.queue?.expiresMs;
  const usedMs = state.queue?.usedMs;
  return expiresMs &&
    usedMs &&
    state.claims.size === 0 &&
    !state.lanes &&
    state.totals.dead === 0 &&
    !state.outbox?.plan
    ? usedMs + expiresMs
    : Number.POSITIVE_INFINITY;
}
