/**
 * Expires single-message leases on schedule even if no member is receiving (SPEC S5), so that the outcome becomes
 * visible and stops holding back retention. A receive also expires any lease that it encounters.
 */

import type { GroupView } from '../../core/groups/group-view.ts';
import {
  FOLLOW_UP_MS,
  nextCheckMs,
  nextTimerMs,
  scheduleTime,
} from '../../core/groups/next-check.ts';
import { nextStructure } from '../../core/groups/plan-maintenance.ts';
import { QUEUE_GROUP } from '../../core/queues/queue.ts';
import type { DueLease } from '../../ports/groups.ts';
import type { Components } from '../components.ts';
import { hasDeadLetters } from '../dead-letters/forward-dead.ts';
import { checkQueue } from '../queues/check-queue.ts';
import { drainDeadLetters } from '../queues/enforce-queue.ts';
import { inWaves } from '../shared/in-waves.ts';
import { isGone, type LoadedGroup, loadGroup, viewWithoutRows } from './load-group.ts';
import { maintainRows } from './maintain-rows.ts';
import { retryGroupUpdate, saveChange } from './save-change.ts';

export interface LeaseReport {
  /** Number of groups processed. */
  readonly done: number;
  /** The worst lateness of a check that was due. */
  readonly overdueMs: number;
  /** The next deadline before `beforeMs`, if any. */
  readonly nextDueMs?: number;
}

const GROUPS_PER_PAGE = 100;

/** Expires all due leases. `beforeMs` bounds the lookahead for the next deadline. */
export async function expireLeases(
  components: Components,
  beforeMs: number,
  signal: AbortSignal,
): Promise<LeaseReport> {
  const { groups, clock } = components;
  for (let done = 0, overdueMs = 0; ; ) {
    const scheduled = await groups.dueLeases(beforeMs, GROUPS_PER_PAGE);
    const due = scheduled.filter(({ dueMs }) => dueMs <= clock.nowMs());
    // One failing group must not hold up the others.
    const failures: unknown[] = [];
    // The checks of one group would conflict with each other.
    await inWaves([...Map.groupBy(due, ({ groupId }) => groupId).values()], async (checks) => {
      for (const one of checks) {
        overdueMs = Math.max(overdueMs, clock.nowMs() - one.dueMs);
        if (signal.aborted) break;
        await expireGroup(components, one).catch((error: unknown) => failures.push(error));
        done++;
      }
    });
    if (failures.length > 0) throw failures[0];
    // A queue's check schedules the next one.
    const hasQueues = due.some(({ name }) => name === QUEUE_GROUP);
    const next = hasQueues ? (await groups.dueLeases(beforeMs, 1))[0] : scheduled[due.length];

    const isAll = due.length < scheduled.length || scheduled.length < GROUPS_PER_PAGE;
    if (isAll || signal.aborted) return { done, overdueMs, ...(next && { nextDueMs: next.dueMs }) };
  }
}

/**
 * Whether a queued message will expire, or a lane needs its review, before then. An open claim does not count: it is
 * usually settled in time, and the next receive or scheduled run expires it otherwise.
 */
export async function hasTimedCheck({ groups }: Components, beforeMs: number): Promise<boolean> {
  const scheduled = await groups.dueLeases(beforeMs, GROUPS_PER_PAGE);
  // With this many active groups, checking each costs more than staying.
  if (scheduled.length === GROUPS_PER_PAGE) return true;
  const loaded = await inWaves(scheduled, ({ streamId, name }) => groups.load(streamId, name));
  return loaded.some((group) => group !== undefined && nextTimerMs(group.state) < beforeMs);
}

async function expireGroup(components: Components, due: DueLease): Promise<void> {
  const reference = { stream: due.stream, group: due.name };
  try {
    await retryGroupUpdate(components, async () => {
      const loaded = await loadGroup(components, reference);
      if (loaded.entry.groupId !== due.groupId) return true;
      return (
        (await (due.name === QUEUE_GROUP
          ? expireQueue(components, loaded, due)
          : expireOnce(components, loaded, due))) || undefined
      );
    });
  } catch (error) {
    if (!isGone(error)) throw error;
  }
  await components.groups.endDueLease(due);
}

/** A superseded schedule item must not schedule a successor, or the items of a busy queue would multiply. */
async function expireQueue(
  components: Components,
  loaded: LoadedGroup,
  { dueMs }: DueLease,
): Promise<boolean> {
  const view = viewWithoutRows(components, loaded);
  if (!isLeaseCheckDue({ ...view, nowMs: dueMs }))
    return (await saveChange(components, loaded, { structure: nextStructure(view) })) !== undefined;
  await checkQueue(components, loaded.reference.stream);
  return true;
}

/** Lets other groups run before the rest of a backlog of dead letters. Returns false on a conflict. */
async function continueLater(components: Components, { reference }: LoadedGroup): Promise<boolean> {
  const loaded = await loadGroup(components, reference);
  const view = viewWithoutRows(components, loaded);
  components.leaseAlarm.notice(view.nowMs);
  return (
    (await saveChange(components, loaded, {
      structure: { ...nextStructure(view), leaseDueMs: view.nowMs },
    })) !== undefined
  );
}

/** Returns false on a conflict. */
async function expireOnce(
  components: Components,
  loaded: LoadedGroup,
  due: DueLease,
): Promise<boolean> {
  const view = await maintainRows(components, loaded);
  if (view === undefined) return false;
  // Any write for dead letters makes the view stale, so the change below conflicts and the check starts again.
  const progress = hasDeadLetters({ ...loaded, state: view.state })
    ? await drainDeadLetters(components, loaded.reference)
    : 'done';
  if (progress === 'more') return await continueLater(components, loaded);
  const dueMs = Math.min(
    nextCheckMs(view),
    progress === 'done' ? Number.POSITIVE_INFINITY : view.nowMs + FOLLOW_UP_MS,
  );
  // The schedule item is deleted next, so it needs a successor even if the clock has stepped back.
  const isDue = isLeaseCheckDue({ ...view, nowMs: Math.max(view.nowMs, due.dueMs) });
  // Increment the version even if nothing expired, so that a writer relying on the old schedule item conflicts.
  const structure = {
    ...nextStructure(view),
    ...(isDue && { leaseDueMs: scheduleTime(dueMs, view.nowMs) }),
  };
  return (await saveChange(components, loaded, { structure })) !== undefined;
}

function isLeaseCheckDue({ state, nowMs }: GroupView): boolean {
  return state.leaseDueMs !== undefined && state.leaseDueMs <= nowMs;
}
