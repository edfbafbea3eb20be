/** Makes dead messages ready again, or discards them (SPEC S12). */
import { runsOfRows } from '../../core/groups/delivery-row.ts';
import {
  countOf,
  fromOffset,
  type OffsetRuns,
  unionOf,
  without,
} from '../../core/groups/offset-runs.ts';
import { parkNewRows } from '../../core/groups/plan-parking.ts';
import {
  planRedrive,
  REDRIVEN_ROWS_MAX,
  type RedriveSelection,
} from '../../core/groups/plan-redrive.ts';
import type { Components } from '../components.ts';
import { afterWrite } from '../shared/log-error.ts';
import { type GroupReference, loadGroup } from './load-group.ts';
import { maintainRows } from './maintain-rows.ts';
import { allRows } from './open-rows.ts';
import { retryGroupUpdate, saveChange } from './save-change.ts';

export interface Redriven {
  readonly count: number;
  /** Their successors may have been delivered before them. */
  readonly isOutOfOrder?: boolean;
}

/** A failure may leave some of the messages changed. */
export async function redriveGroup(
  components: Components,
  reference: GroupReference,
  selection: RedriveSelection,
): Promise<Redriven> {
  // Kept across attempts, so that a message that dies again is not redriven twice.
  const done: OffsetRuns[] = [];
  const counter = components.metrics[selection.discards ? 'discardedDead' : 'redrivenMessages'];
  return await retryGroupUpdate(components, async () => {
    const loaded = await loadGroup(components, reference);
    const view = await maintainRows(components, loaded);
    if (view === undefined) return undefined;
    const dead = await allRows(components.groups, loaded.entry, { kind: 'dead' });
    let { state } = view;
    const retained = fromOffset(selection.runs ?? runsOfRows(dead), loaded.stream.first);
    const left = { ...selection, runs: without(retained, unionOf(done.flat())) };
    const moment = { epoch: loaded.state.epoch, nowMs: components.clock.nowMs() };
    const { revision, push } = loaded.entry;
    const revival = { epoch: moment.epoch, revision, hasTarget: push !== undefined };
    for (let at = 0; at < dead.length; at += REDRIVEN_ROWS_MAX) {
      const { rows, runs } = planRedrive(dead.slice(at, at + REDRIVEN_ROWS_MAX), left, moment);
      if (rows.length === 0) continue;
      const saved = await saveChange(components, loaded, {
        rows: parkNewRows({ ...view, state }, rows, runs),
        revival,
        isRequested: true,
      });
      if (saved === undefined) return undefined;
      state = saved;
      done.push(runs);
      counter.add(countOf(runs));
    }
    const { ordering, onFailure } = loaded.entry.settings;
    const count = countOf(done.flat());
    const isOutOfOrder = count > 0 && ordering !== 'none' && onFailure !== 'hold';
    return { count, ...(isOutOfOrder && { isOutOfOrder }) };
  }).catch((error: unknown) => (done.length > 0 ? afterWrite(error) : Promise.reject(error)));
}
