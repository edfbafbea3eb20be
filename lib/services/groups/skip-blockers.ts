/** Finishes the messages below a seek's target that would keep the group from continuing there (SPEC S26). */
import { type DeliveryRow, type RowClass, runsOfRows } from '../../core/groups/delivery-row.ts';
import type { GroupSettings } from '../../core/groups/group.ts';
import { planWhatFits } from '../../core/groups/group-change.ts';
import { claimedRuns } from '../../core/groups/group-state.ts';
import {
  belowOffset,
  type OffsetRuns,
  unionOfAll,
  without,
} from '../../core/groups/offset-runs.ts';
import { nextStructure } from '../../core/groups/plan-maintenance.ts';
import { planMoves } from '../../core/groups/row-moves.ts';
import type { Components } from '../components.ts';
import { type LoadedGroup, loadGroup, viewWithoutRows } from './load-group.ts';
import { retryGroupUpdate, saveChange } from './save-change.ts';

/** Several times what one write removes, because rows that members have claimed since the seek stay. */
const PAGE_ROWS = 256;

interface Skipping {
  /** The group as it was before the seek. */
  readonly before: LoadedGroup;
  readonly target: number;
  /** Called before each write, which can take effect even if it fails. */
  readonly onDiscard: (runs: OffsetRuns) => void;
}

/** Call after the seek. If it fails, the remaining messages block as before, and repeating the seek finishes them. */
export async function skipBlockers(
  components: Components,
  skipping: Skipping,
): Promise<OffsetRuns> {
  const skipped: OffsetRuns[] = [];
  for (const kind of blockingClasses(skipping.before.entry.settings)) {
    for (;;) {
      const runs = await retryGroupUpdate(components, () => skipPage(components, skipping, kind));
      if (runs.length === 0) break;
      skipped.push(runs);
    }
  }
  return unionOfAll(skipped);
}

/** Dead rows come last, because they keep the others from being delivered meanwhile. */
function blockingClasses({ ordering, onFailure }: GroupSettings): readonly RowClass[] {
  if (onFailure === 'hold') return ['parked', 'open', 'dead'];
  return ordering === 'stream' ? ['parked', 'open'] : [];
}

/** Returns undefined on a conflict. */
async function skipPage(
  components: Components,
  { before, target, onDiscard }: Skipping,
  kind: RowClass,
): Promise<OffsetRuns | undefined> {
  const loaded = await loadGroup(components, before.reference);
  const { entry, state } = loaded;
  // After a further seek, a row below this target can be a new failure.
  if (entry.groupId !== before.entry.groupId || state.epoch !== before.state.epoch + 1) return [];
  const page = await components.groups.rows(entry, { kind, from: 0, limit: PAGE_ROWS });
  const blockersOf = (rows: readonly DeliveryRow[]): OffsetRuns =>
    without(belowOffset(runsOfRows(rows), target), claimedRuns(state));
  const blocking = page.filter((row) => blockersOf([row]).length > 0);
  if (blocking.length === 0) return [];
  const { rows = [] } = planWhatFits(blocking, (some) => ({
    rows: planMoves(some, [{ runs: blockersOf(some) }], state.epoch),
  }));
  const runs = blockersOf(rows.flatMap((change) => change.before ?? []));
  onDiscard(runs);
  const saved = await saveChange(components, loaded, {
    structure: nextStructure(viewWithoutRows(components, loaded)),
    rows,
    revival: { epoch: state.epoch, revision: entry.revision, hasTarget: entry.push !== undefined },
  });
  return saved && runs;
}
