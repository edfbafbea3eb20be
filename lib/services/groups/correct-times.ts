/** Writes the correction of a group whose last use is ahead of the clock (SPEC CL4). */

import type { GroupChange } from '../../core/groups/group-change.ts';
import { inLane } from '../../core/groups/group-view.ts';
import {
  type ClockStep,
  planMovedLeases,
  planMovedRows,
  planStepEnd,
} from '../../core/groups/plan-clock-step.ts';
import { lanesInUse } from '../../core/groups/plan-lanes.ts';
import type { Groups, StoredGroup } from '../../ports/groups.ts';
import { retryOnConflict } from '../shared/retry-on-conflict.ts';
import { rowPages } from './open-rows.ts';

const ROWS_PER_PAGE = 1_000;

/** Must finish before the caller writes, because a versioned change replaces the last use, which shows the step. */
export async function correctTimes(
  groups: Groups,
  { entry, state }: StoredGroup,
  nowMs: number,
): Promise<void> {
  const step = { settings: entry.settings, usedMs: state.usedMs, nowMs };
  await retryOnConflict(
    'group',
    async () => {
      const group = await groups.load(entry.streamId, entry.name);
      if (group?.state.usedMs !== step.usedMs) return true;
      for await (const change of corrections(groups, group, step))
        if ((await groups.change(group.entry, change)).kind !== 'done') return undefined;
      return true;
    },
    { attemptsMax: 32 },
  );
}

async function* corrections(
  groups: Groups,
  { entry, state }: StoredGroup,
  step: ClockStep,
): AsyncGenerator<GroupChange> {
  yield* planMovedLeases(state, step);
  for (const [index, lane] of state.lanes ? await groups.lanes(entry, lanesInUse(state)) : [])
    yield* planMovedLeases(lane.state, step).map((change) => inLane(index, change));
  let latest = state;
  for (const kind of ['parked', 'open'] as const)
    for await (const rows of rowPages(groups, entry, { kind, from: 0, limit: ROWS_PER_PAGE })) {
      const planned = planMovedRows(latest, rows, step);
      yield* planned.changes;
      latest = planned.state;
    }
  yield planStepEnd(latest, step);
}
