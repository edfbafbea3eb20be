/** Runs the sweep of `core/queues` and the other writes that need a consistent view of a queue (PROTOCOL R23). */

import {
  type DeliveryRow,
  isDropped,
  rowOffset,
  runsOfRows,
} from '../../core/groups/delivery-row.ts';
import type { GroupChange } from '../../core/groups/group-change.ts';
import { ROW_SPAN } from '../../core/groups/group-state.ts';
import { unscannedRuns, viewAfter } from '../../core/groups/group-view.ts';
import { FOLLOW_UP_MS, nextCheckMs } from '../../core/groups/next-check.ts';
import {
  belowOffset,
  common,
  endOfRuns,
  equalRuns,
  runOf,
  takeLowest,
  unionOf,
} from '../../core/groups/offset-runs.ts';
import { laneToReview, planReview } from '../../core/groups/plan-lanes.ts';
import { nextStructure } from '../../core/groups/plan-maintenance.ts';
import { PARKED_PAGE } from '../../core/groups/plan-parking.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { planArrival } from '../../core/queues/arrivals.ts';
import { type IndexPage, planIndex } from '../../core/queues/plan-index.ts';
import {
  abandonedAtMs,
  depthOf,
  type Horizon,
  isUseUnrecorded,
  leasedRuns,
  nextSweepTask,
  planRemoval,
  type QueueView,
  queueView,
  type Removal,
  type SweepTask,
  withQueueState,
} from '../../core/queues/plan-sweep.ts';
import { leadingRuns, waitingRuns } from '../../core/queues/queue-order.ts';
import { LAST_RANK, type QueueState, rankOf } from '../../core/queues/queue-state.ts';
import { recordBytes } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import {
  type LoadedGroup,
  loadGroup,
  loadView,
  queueReference,
  viewWithoutRows,
  withLanes,
} from '../groups/load-group.ts';
import { rowPages } from '../groups/open-rows.ts';
import { retryGroupUpdate, saveScheduled } from '../groups/save-change.ts';
import { readAttributes, readStored, releaseBytes, STEP_MESSAGES_MAX } from './queued-messages.ts';

export interface QueueSnapshot {
  readonly loaded: LoadedGroup;
  /** Includes all lanes. */
  readonly view: QueueView;
}

export async function loadQueue(
  components: Components,
  name: StreamName,
  horizon?: Horizon,
): Promise<QueueSnapshot> {
  const snapshot = await loadView(components, queueReference(name));
  return {
    loaded: snapshot.loaded,
    view: queueView(await withLanes(components, snapshot), horizon),
  };
}

/** Returns a snapshot in which all limits hold. Messages that died are left in dead rows. */
export function sweepQueue(components: Components, name: StreamName): Promise<QueueSnapshot> {
  let horizon: Horizon | undefined;
  return components.sweeps.run(name, () =>
    retryGroupUpdate(components, async () => {
      for (;;) {
        const snapshot = await loadQueue(components, name, horizon);
        horizon ??= snapshot.view;
        const change = await planStep(components, snapshot, horizon);
        if (change === undefined)
          return { ...snapshot, view: { ...snapshot.view, nowMs: horizon.nowMs } };
        if (!(await saveQueueChange(components, snapshot, change))) return undefined;
      }
    }),
  );
}

/** Writes the change unless a row has changed, and schedules the work that follows from it. Returns false on a conflict. */
export async function saveQueueChange(
  components: Components,
  { loaded, view }: QueueSnapshot,
  change: GroupChange,
): Promise<boolean> {
  const after = queueView(viewAfter(view, change));
  const hasRemoved = depthOf(after) < depthOf(view);
  const dueMs = Math.min(
    nextQueueCheckMs(after),
    hasRemoved ? view.nowMs + FOLLOW_UP_MS : Number.POSITIVE_INFINITY,
  );
  // Indexing fresh messages depends on no row, so it need not conflict with settlements.
  const isFreshOnly =
    after.queue.indexed > view.queue.indexed && view.queue.indexed >= view.state.claimed;
  const structure = {
    ...nextStructure(view),
    ...change.structure,
    ...(!isFreshOnly && { rowsVersion: view.state.rowsVersion }),
  };
  return await saveScheduled(components, loaded, { change: { ...change, structure }, dueMs });
}

export function nextQueueCheckMs(view: QueueView): number {
  const { watchedUntilMs } = view.queue;
  return Math.min(
    nextCheckMs(view),
    abandonedAtMs(view),
    watchedUntilMs > view.nowMs ? watchedUntilMs : Number.POSITIVE_INFINITY,
  );
}

async function planStep(
  components: Components,
  snapshot: QueueSnapshot,
  horizon: Horizon,
): Promise<GroupChange | undefined> {
  const { view } = snapshot;
  const lane = laneToReview(view);
  if (lane !== undefined) return planReview(view, lane);
  // The idle time starts when `expires` takes effect.
  if ((view.rules.expiresMs === null) !== (view.queue.usedMs === 0))
    return withQueueState(view, { usedMs: view.queue.usedMs === 0 ? view.nowMs : 0 });
  const arrival = planArrival(view, snapshot.loaded.stream.timeMs);
  if (arrival && (await components.layout.writable(5))) return arrival;
  const task = nextSweepTask(view, horizon);
  if (task === undefined) return undefined;
  switch (task.kind) {
    case 'write':
      return task.change;
    case 'index':
      return planIndex(view, await readIndexPage(components, snapshot, task));
    case 'over_limit':
      return await removalOf(components, snapshot, {
        runs: task.runs,
        parked: [],
        reason: 'delivery_limit',
      });
    default:
      return await removalOf(components, snapshot, await findOverflow(components, snapshot, task));
  }
}

export function removalOf(
  { log }: Components,
  snapshot: QueueSnapshot,
  removal: Removal,
): Promise<GroupChange> {
  return releaseBytes(log, snapshot, {
    change: planRemoval(snapshot.view, removal),
    runs: removal.runs,
  });
}

async function readIndexPage(
  { log, groups }: Components,
  { loaded, view }: QueueSnapshot,
  { first, end }: Pick<IndexPage, 'first' | 'end'>,
): Promise<IndexPage> {
  const { totals, claimed } = view.state;
  const parked: DeliveryRow[] = [];
  let scannedEnd = end;
  const from = totals.wideRows > 0 ? 0 : Math.max(first - ROW_SPAN, 0);
  const hasParked = totals.parked > 0 && first < claimed;
  for await (const page of hasParked
    ? rowPages(groups, loaded.entry, { kind: 'parked', from, limit: PARKED_PAGE })
    : []) {
    parked.push(...page.filter((row) => !isDropped(row, first)));
    const reached = Math.max(...page.map(rowOffset));
    if (reached < Math.min(end, first + STEP_MESSAGES_MAX)) continue;
    scannedEnd = Math.min(end, reached);
    break;
  }
  const remaining = common(
    runOf(first, scannedEnd),
    unionOf(runsOfRows([...view.rows, ...parked]), leasedRuns(view), unscannedRuns(view)),
  );
  const runs = takeLowest(remaining, STEP_MESSAGES_MAX);
  return {
    first,
    end: equalRuns(runs, remaining) ? scannedEnd : endOfRuns(runs),
    parked,
    messages: await readAttributes(log, loaded, runs),
  };
}

/** The oldest waiting messages of the lowest priority (SPEC Q5). */
async function findOverflow(
  components: Components,
  snapshot: QueueSnapshot,
  { kind: reason, excess }: Extract<SweepTask, { readonly excess: number }>,
): Promise<Removal> {
  const parked = await lowestParked(components, snapshot);
  const waiting = waitingRuns(snapshot.view, parked);
  const lowest = waiting.filter(({ rank }) => rank === waiting.at(-1)?.rank);
  const runs = unionOf(leadingRuns(lowest, reason === 'maxlen' ? excess : STEP_MESSAGES_MAX));
  if (reason === 'maxlen') return { runs, parked, reason };
  let left = excess;
  for await (const messages of readStored(components.log, snapshot.loaded, runs)) {
    for (const { offset, record } of messages) {
      left -= recordBytes(record);
      if (left <= 0) return { runs: belowOffset(runs, offset + 1), parked, reason };
    }
  }
  return { runs, parked, reason };
}

/** The first parked rows of the last rank, found by bisection. */
async function lowestParked(
  { groups }: Components,
  { loaded, view }: QueueSnapshot,
): Promise<readonly DeliveryRow[]> {
  let found: readonly DeliveryRow[] = [];
  let [low, high] = [rankOf(view.rules.maxPriority), LAST_RANK];
  while (view.state.totals.parked > 0 && low <= high) {
    const rank = Math.ceil((low + high) / 2);
    const rows = await groups.dueRows(loaded.entry, PARKED_PAGE, rank);
    if (rows[0] === undefined) high = rank - 1;
    else [found, low] = [rows, rows[0].dueMs + 1];
  }
  return found;
}

/** Updates the bookkeeping, unless `fieldsOf` returns undefined. Reads no rows. */
export function updateQueueState(
  components: Components,
  name: StreamName,
  fieldsOf: (view: QueueView) => Partial<QueueState> | undefined,
): Promise<boolean> {
  return retryGroupUpdate(components, async () => {
    const loaded = await loadGroup(components, queueReference(name));
    const view = queueView(viewWithoutRows(components, loaded));
    const fields = fieldsOf(view);
    if (fields === undefined) return false;
    const change = withQueueState(view, fields);
    const dueMs = nextQueueCheckMs(queueView(viewAfter(view, change)));
    return (await saveScheduled(components, loaded, { change, dueMs })) || undefined;
  });
}

/** A busy queue records its use ahead of time, so that it writes about once a second. */
const USE_AHEAD_MS = 1_000;

/** Restarts the idle time of a queue with `expires` (SPEC Q7). */
export async function touchQueue(components: Components, name: StreamName): Promise<void> {
  const nowMs = components.clock.nowMs();
  await updateQueueState(components, name, (view) => {
    if (!isUseUnrecorded(view, nowMs)) return undefined;
    const aheadMs = Math.min(USE_AHEAD_MS, Math.floor((view.rules.expiresMs ?? 0) / 10));
    return { usedMs: view.nowMs + (nowMs - view.queue.usedMs < aheadMs ? aheadMs : 0) };
  });
}

/** Twice the longest time between {@link watchQueue} and the write that it covers. */
const WATCH_MS = 60_000;

/** Call before a write that needs a sweep. If the caller then crashes, the schedule sweeps instead. */
export async function watchQueue(components: Components, name: StreamName): Promise<void> {
  await updateQueueState(components, name, ({ queue, nowMs }) => {
    const leftMs = queue.watchedUntilMs - nowMs;
    // A check that is further ahead was scheduled by a clock that has been set back since.
    const isWatched = leftMs >= WATCH_MS / 2 && leftMs <= WATCH_MS * 2;
    return isWatched ? undefined : { watchedUntilMs: nowMs + WATCH_MS };
  });
}
