/**
 * Lists a stream's groups and the offsets they retain (SPEC T8). The list is read before the hot
 * items and can miss a group created in between; retention's trim then fails its condition
 * (PROTOCOL T8).
 */

import type { GroupState } from '../../core/groups/group-state.ts';
import { retentionFloorOf } from '../../core/groups/group-state.ts';
import type { Offset, StreamId } from '../../core/log/ids.ts';
import type { RetentionHolder } from '../../core/log/retention.ts';
import type { GroupEntry, StoredGroup } from '../../ports/groups.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import type { Table } from '../shared/table.ts';
import { groupListPartition, hotKey, tailKey } from '../shared/table-key.ts';
import { getAll, listByName, queryAll } from '../shared/table-reads.ts';
import { loadAnchor, type TableContext } from '../shared/transaction-visibility.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { GroupCache } from './group-cache.ts';
import { decodeGroupItem } from './group-item.ts';
import { decodeHot, type HotGroup } from './hot-item.ts';

export async function listGroups(
  table: Table,
  cache: GroupCache,
  { streamId, query }: { readonly streamId: StreamId; readonly query: ListQuery },
): Promise<readonly StoredGroup[]> {
  const entries = await listByName(
    table,
    {
      k: groupListPartition(streamId),
      entriesOf: (items) => items.map((item) => decodeGroupItem(item, streamId)),
    },
    query,
  );
  const groups: StoredGroup[] = [];
  for (const { entry, hot } of await withHot(table, entries)) {
    const isCurrent = hot?.revision === entry.revision && hot.state.seeking === undefined;
    const group = isCurrent ? { entry, state: hot.state } : await cache.load(streamId, entry.name);
    if (group !== undefined) groups.push(group);
  }
  return groups;
}

export async function loadHolders(
  context: TableContext,
  { name, tail: { streamId, first } }: CachedStream,
): Promise<readonly RetentionHolder[]> {
  const { table } = context;
  await loadAnchor(context, tailKey(name));
  const items = await Array.fromAsync(queryAll(table, { k: groupListPartition(streamId) }));
  const entries = items.map((item) => decodeGroupItem(item, streamId));
  return (await withHot(table, entries)).flatMap(({ entry, hot }) =>
    hot === undefined ? [] : [holderOf(entry, hot.state, first)],
  );
}

function holderOf(entry: GroupEntry, state: GroupState, first: Offset): RetentionHolder {
  const { inactiveAfterMs } = entry.settings;
  return {
    group: entry.name,
    committed: retentionFloorOf(afterPendingSeek(state), first),
    ...(inactiveAfterMs !== undefined && { inactiveAtMs: state.usedMs + inactiveAfterMs }),
  };
}

function afterPendingSeek(state: GroupState): GroupState {
  return state.seeking === undefined ? state : { ...state, claimed: state.seeking };
}

interface Listed {
  readonly entry: GroupEntry;
  readonly hot: HotGroup | undefined;
}

async function withHot(table: Table, entries: readonly GroupEntry[]): Promise<readonly Listed[]> {
  const items = await getAll(
    table,
    entries.map(({ groupId }) => hotKey(groupId)),
  );
  const hot = new Map(items.map(decodeHot).map((one) => [one.groupId, one]));
  return entries.map((entry) => ({ entry, hot: hot.get(entry.groupId) }));
}
