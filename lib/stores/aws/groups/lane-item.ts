/** Lanes of a group (PROTOCOL R21). Each is an item in the format of the hot item, kept until the group is swept. */

import { changedState } from '../../../core/groups/apply-change.ts';
import { type DeliveryRow, runsOfRows } from '../../../core/groups/delivery-row.ts';
import type { GroupId } from '../../../core/groups/group.ts';
import type { GroupChange } from '../../../core/groups/group-change.ts';
import { type GroupState, laneOfClaim, newLaneState } from '../../../core/groups/group-state.ts';
import type { Lane } from '../../../core/groups/group-view.ts';
import { without } from '../../../core/groups/offset-runs.ts';
import { textValue } from '../shared/attribute.ts';
import type { Table, TransactionStep } from '../shared/table.ts';
import { hotKey, laneKey, laneMarkerKey } from '../shared/table-key.ts';
import { getAll } from '../shared/table-reads.ts';
import type { TableContext } from '../shared/transaction-visibility.ts';
import { groupUpdate } from './group-update.ts';
import { decodeHot, encodeNewHot } from './hot-item.ts';
import { loadRows } from './row-item.ts';

export async function loadLaneStates(
  table: Table,
  id: GroupId,
  indexes: readonly number[],
): Promise<ReadonlyMap<number, GroupState>> {
  const states = new Map(indexes.map((index) => [index, newLaneState(index)]));
  for (const item of await getAll(
    table,
    [...states.keys()].map((index) => laneKey(id, index)),
  )) {
    const { state } = decodeHot(item);
    states.set(laneOfClaim(state.version), state);
  }
  return states;
}

export async function loadLanes(
  context: TableContext,
  id: GroupId,
  indexes: readonly number[],
): Promise<ReadonlyMap<number, Lane>> {
  const states = await loadLaneStates(context.table, id, indexes);
  return new Map(
    await Promise.all(
      [...states].map(
        async ([index, state]) =>
          [index, { state, rows: await loadLaneRows(context, id, state) }] as const,
      ),
    ),
  );
}

async function loadLaneRows(
  context: TableContext,
  id: GroupId,
  { claims, version }: GroupState,
): Promise<readonly DeliveryRow[]> {
  const claimed = runsOfRows([...claims.values()].filter(({ ofRows }) => ofRows));
  if (claimed.length === 0) return [];
  const query = { kind: `lane${laneOfClaim(version)}`, from: 0, limit: 2 ** 31 - 1 } as const;
  const rows = await loadRows(context, id, query);
  if (without(claimed, runsOfRows(rows)).length === 0) return rows;
  // The lane can commit before the hot item that tracks its transaction's rows (PROTOCOL R20).
  await context.table.transactGet([hotKey(id)]);
  return await loadRows(context, id, query);
}

/** A lane is created only together with a conditional update of the root, so it cannot appear after a sweep. */
export function laneSteps(id: GroupId, { lanes }: GroupChange): readonly TransactionStep[] {
  const steps = [...(lanes ?? [])].flatMap(([index, change]): TransactionStep[] => {
    const initial = newLaneState(index);
    if (change.structure?.version === initial.version) {
      return [
        {
          kind: 'put',
          item: encodeNewHot(laneKey(id, index), changedState(initial, change), 0),
          condition: 'attribute_not_exists(#k)',
        },
      ];
    }
    const update = groupUpdate(laneKey(id, index), change);
    return update ? [{ ...update, kind: 'update' }] : [];
  });
  if (!steps.some(({ kind }) => kind === 'put')) return steps;
  const { k, s } = laneMarkerKey(id);
  return [...steps, { kind: 'put', item: { k: textValue(k), s: textValue(s) } }];
}
