/** Writes the correction of a group whose last use is ahead of the clock (SPEC CL4). */

import type { GroupChange } from '../../core/groups/group-change.ts';
import { inLane } from '../../core/groups/group-view.ts';
import { planMovedLeases, planMovedRows, planStepEnd } from '../../core/groups/plan-clock-step.ts';
import { lanesInUse } from '../../core/groups/plan-lanes.ts';
import type { Groups, StoredGroup } from '../../ports/groups.ts';
import { rowPages } from './open-rows.ts';

const ROWS_PER_PAGE = 1_000;

/** Gives up at a conflict. The last use is corrected last, so the next load then continues. */
export async function correctTimes(
  groups: Groups,
  group: StoredGroup,
  nowMs: number,
): Promise<void> {
  for await (const change of corrections(groups, group, nowMs))
    if ((await groups.change(group.entry, change)).kind !== 'done') return;
}

async function* corrections(
  groups: Groups,
  { entry, state }: StoredGroup,
  nowMs: number,
): AsyncGenerator<GroupChange> {
  const step = { settings: entry.settings, usedMs: state.usedMs, nowMs };
  yield* planMovedLeases(state, step);
  for (const [index, lane] of state.lanes ? await groups.lanes(entry, lanesInUse(state)) : [])
    yield* planMovedLeases(lane.state, step).map((change) => inLane(index, change));
  for (const kind of ['parked', 'open'] as const)
    for await (const rows of rowPages(groups, entry, { kind, from: 0, limit: ROWS_PER_PAGE }))
      yield* planMovedRows(rows, step);
  // A busy group has a later version by now.
  const latest = await groups.load(entry.streamId, entry.name);
  if (latest?.state.usedMs === state.usedMs) yield planStepEnd(latest.state, step);
}
