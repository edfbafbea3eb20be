/** Ends the pause of one key, and names the keys that are paused (SPEC K20, K21). */
import { keyLoadsOf } from '../../core/fairness/key-loads.ts';
import { pausesOf, planResume } from '../../core/fairness/key-rate.ts';
import { nextStructure } from '../../core/groups/plan-maintenance.ts';
import { withoutUse } from '../../core/groups/retention-hold.ts';
import type { Components } from '../components.ts';
import {
  type GroupReference,
  type LoadedGroup,
  loadGroup,
  readGroup,
  viewOf,
  viewWithoutRows,
} from '../groups/load-group.ts';
import { notifyChange, retryGroupUpdate, saveChange } from '../groups/save-change.ts';

export interface PausedKey {
  readonly key: string;
  readonly readyMs: number;
}

export interface Pauses {
  readonly count: number;
  /** Those that `top_keys` has. */
  readonly keys: readonly PausedKey[];
}

/** Returns whether the key was paused. The write is versioned, because every claim replaces all the times. */
export function endPause(
  components: Components,
  reference: GroupReference,
  { hash, isDryRun }: { readonly hash: number; readonly isDryRun?: boolean | undefined },
): Promise<boolean> {
  return retryGroupUpdate(components, async () => {
    const loaded = await (isDryRun ? readGroup : loadGroup)(components, reference);
    const view = viewWithoutRows(components, loaded);
    const times = planResume(view, hash);
    if (times === undefined || isDryRun) return times !== undefined;
    const { revision, push } = loaded.entry;
    const saved = await saveChange(components, loaded, {
      ...withoutUse(view, { structure: { ...nextStructure(view), ...times } }),
      revival: { epoch: loaded.state.epoch, revision, hasTarget: push !== undefined },
      isRequested: true,
    });
    if (saved === undefined) return undefined;
    notifyChange(components, reference);
    return true;
  });
}

/** Keys are part of the messages, so `namesKeys` needs a caller with `read`. */
export async function describePauses(
  components: Components,
  loaded: LoadedGroup,
  { namesKeys }: { readonly namesKeys?: boolean | undefined },
): Promise<Pauses> {
  const pauses = pausesOf(viewWithoutRows(components, loaded));
  if (pauses.size === 0 || !namesKeys) return { count: pauses.size, keys: [] };
  const loads = keyLoadsOf(await viewOf(components, loaded), loaded.stream.streamId) ?? [];
  const named = await components.lineKeys.top(loads.filter(({ hash }) => pauses.has(hash)));
  const keys = named.flatMap(({ key, readyMs }) =>
    key === null || readyMs === undefined ? [] : [{ key, readyMs }],
  );
  return { count: pauses.size, keys };
}
