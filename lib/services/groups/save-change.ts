/** Saves group changes made outside the receive batcher, and retries conflicts. */

import type { GroupChange } from '../../core/groups/group-change.ts';
import { type GroupState, isReleased } from '../../core/groups/group-state.ts';
import { scheduleTime } from '../../core/groups/next-check.ts';
import { nextStructure } from '../../core/groups/plan-maintenance.ts';
import type { Components } from '../components.ts';
import { retryOnConflict } from '../shared/retry-on-conflict.ts';
import type { GroupReference, LoadedGroup } from './load-group.ts';
import { viewWithoutRows } from './load-group.ts';
import { writeChange } from './write-change.ts';

/** After a change that affects delivery, wakes waiting receivers and invalidates the cached snapshot. */
export function notifyChange(
  { groupWatches, receiveBatchers }: Pick<Components, 'groupWatches' | 'receiveBatchers'>,
  reference: GroupReference,
): void {
  groupWatches.wakeAll(reference);
  receiveBatchers.of(reference).invalidate();
}

/** Like {@link writeChange}, and invalidates the cached snapshot if needed. */
export async function saveChange(
  components: Pick<
    Components,
    'openRows' | 'groupWatches' | 'metrics' | 'clock' | 'receiveBatchers'
  >,
  group: LoadedGroup,
  change: GroupChange,
): Promise<GroupState | undefined> {
  const state = await writeChange(components, group, change);
  // A plain ack leaves the cached snapshot usable.
  const { structure, rows = [], claims = [] } = change;
  const affectsDelivery =
    structure !== undefined ||
    rows.length > 0 ||
    claims.some(({ after }) => after && isReleased(after));
  if (state !== undefined && affectsDelivery)
    components.receiveBatchers.of(group.reference).invalidate();
  return state;
}

/** Saves a versioned change and ensures a check no later than `dueMs`. Returns false on a conflict. */
export async function saveScheduled(
  components: Components,
  loaded: LoadedGroup,
  { change, dueMs }: { readonly change: GroupChange; readonly dueMs: number },
): Promise<boolean> {
  const view = viewWithoutRows(components, loaded);
  const leaseDueMs = scheduleTime(dueMs, view.nowMs);
  const isEarlier = dueMs < (loaded.state.leaseDueMs ?? Number.POSITIVE_INFINITY);
  const structure = {
    ...nextStructure(view),
    ...change.structure,
    ...(isEarlier && { leaseDueMs }),
  };
  if (!(await saveChange(components, loaded, { ...change, structure }))) return false;
  if (isEarlier) components.leaseAlarm.notice(dueMs);
  return true;
}

const ATTEMPTS_MAX = 100;
const BACKOFF_STEP_MS = 4;
const BACKOFF_MS_MAX = 50;

/** A spread wait lasts up to this many times as long as the attempt before it, which suits any store's latency. */
const SPREAD_FACTOR = 30;
const SPREAD_MS_MAX = 700;
/** Later attempts wait briefly again, so that old requests get ahead of new ones. */
const SPREAD_ATTEMPTS_MAX = 12;

interface Conflict {
  readonly attempts: number;
  /**
   * The duration of the attempt, set in a priority queue. Its claims cannot move to lanes, and quick retries would
   * use up the capacity of its partition with failed writes (PROTOCOL R23).
   */
  readonly spentMs?: number | undefined;
}

export async function backOffWithJitter(
  { clock, random }: Pick<Components, 'clock' | 'random'>,
  { attempts, spentMs = 0 }: Conflict,
  signal: AbortSignal,
): Promise<void> {
  const share = Number.parseInt(random.hex128().slice(0, 4), 16) / 0x1_0000;
  const briefMs = Math.min(BACKOFF_STEP_MS * attempts, BACKOFF_MS_MAX);
  const isSpread = attempts > 1 && attempts <= SPREAD_ATTEMPTS_MAX;
  const spreadMs = isSpread ? Math.min(SPREAD_FACTOR * spentMs, SPREAD_MS_MAX) : 0;
  await clock.wait(Math.max(briefMs, spreadMs) * share, signal);
}

/** Retries longer than other updates do, because all members of a group contend for its state. */
export function retryGroupUpdate<Result>(
  components: Pick<Components, 'clock' | 'random'>,
  attempt: () => Promise<Result | undefined>,
  isSpread = () => false,
): Promise<Result> {
  const { clock } = components;
  let begunMs = clock.elapsedMs();
  return retryOnConflict('group', attempt, {
    attemptsMax: ATTEMPTS_MAX,
    backOff: async (attempts) => {
      const spentMs = isSpread() ? clock.elapsedMs() - begunMs : undefined;
      await backOffWithJitter(components, { attempts, spentMs }, new AbortController().signal);
      begunMs = clock.elapsedMs();
    },
  });
}
