/** Names the keys whose calls keep failing, as long as they have messages (SPEC PU33). */

import { type KeyLoad, keyLoadsOf } from '../../core/fairness/key-loads.ts';
import { NO_KEY } from '../../core/fairness/lines.ts';
import { sharedParked } from '../../core/groups/group-state.ts';
import { retainedRuns } from '../../core/groups/group-view.ts';
import { common, runsOf } from '../../core/groups/offset-runs.ts';
import { offset } from '../../core/log/ids.ts';
import { REPORTED_KEYS_MAX } from '../../core/push/key-streaks.ts';
import { noneIfCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { coldRowsOf } from '../groups/cold-rows.ts';
import { viewOf } from '../groups/load-group.ts';
import { inWaves } from '../shared/in-waves.ts';
import type { PushState, UnnamedKey } from './push-state.ts';

export interface NamedKey extends UnnamedKey {
  /** Null for the messages without a key. */
  readonly key: string | null;
}

/** Keys are part of the messages, so the caller needs `read`. The key that failed last comes first. */
export async function nameFailingKeys(
  components: Components,
  { unnamedKeys = [] }: PushState,
): Promise<readonly NamedKey[]> {
  const latest = unnamedKeys
    .toSorted((a, b) => b.lastError.atMs - a.lastError.atMs)
    .slice(0, REPORTED_KEYS_MAX);
  const named = await inWaves(latest, (one) => withName(components, one).catch(noneIfCorrupt));
  return named.flat();
}

/** Empty if the key has no message, which its streak outlives. */
async function withName(components: Components, unnamed: UnnamedKey): Promise<readonly NamedKey[]> {
  const { hash } = unnamed;
  const sample = await findUnfinished(components, unnamed);
  if (sample === undefined) return [];
  const key = hash === NO_KEY ? null : await components.lineKeys.nameOf({ hash, sample });
  return key === undefined ? [] : [{ ...unnamed, key }];
}

/** A message that has the key, if any of them is waiting or in flight. */
async function findUnfinished(
  components: Components,
  { group, hash, offset: failed }: UnnamedKey,
): Promise<KeyLoad['sample'] | undefined> {
  const { streamId } = group.stream;
  const view = await viewOf(components, group);
  const loads = keyLoadsOf(view, streamId);
  if (loads === undefined) return undefined;
  const load = loads.find(
    (one) => one.hash === hash && one.waiting + one.inFlight + one.retrying > 0,
  );
  if (load) return load.sample;

  // A retry in the shared index does not say whose it is, so only the message that failed last can be looked up.
  const runs = retainedRuns(view, runsOf([failed]));
  const hasShared = sharedParked(view.state.totals) > 0;
  const rows = [...view.rows, ...(hasShared ? await coldRowsOf(components, group, runs) : [])];
  const isWaiting = rows.some((row) => row.state !== 'dead' && common(row.runs, runs).length > 0);
  return isWaiting ? { streamId, at: offset(failed) } : undefined;
}
