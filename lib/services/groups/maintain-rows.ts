/**
 * Applies lease expiry, retention and new settings to a group's rows outside a receive (SPEC S5, S8, T10). The cursor
 * does not move, so the next receive still reports any gap.
 */
import { type GroupView, viewAfter } from '../../core/groups/group-view.ts';
import { laneToReview, planReview } from '../../core/groups/plan-lanes.ts';
import { planRowMaintenance } from '../../core/groups/plan-maintenance.ts';
import { withoutUse } from '../../core/groups/retention-hold.ts';
import type { Components } from '../components.ts';
import { type LoadedGroup, viewOf, withLanes } from './load-group.ts';
import { saveChange } from './save-change.ts';

/** Returns the updated view, or undefined on a conflict. */
export async function maintainRows(
  components: Components,
  loaded: LoadedGroup,
): Promise<GroupView | undefined> {
  for (let view = await viewOf(components, loaded); ;) {
    const index = laneToReview(view);
    if (index !== undefined) view = await withLanes(components, { loaded, view }, [index]);
    const planned = index === undefined ? planRowMaintenance(view) : planReview(view, index);
    if (planned === undefined) return view;
    const change = withoutUse(view, planned);
    if ((await saveChange(components, loaded, change)) === undefined) return undefined;
    view = viewAfter(view, change);
  }
}
