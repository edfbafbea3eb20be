/**
 * Lists a stream's groups and the offsets they retain (SPEC T8). The list is read before the hot
 * items and can miss a group created in between; retention's trim then fails its condition
 * (PROTOCOL T8).
 */

import { rowOffset } from '../../core/groups/delivery-row.ts';
import type { GroupName, GroupSettings } from '../../core/groups/group.ts';
import type { GroupState } from '../../core/groups/group-state.ts';
import { retentionFloorOf } from '../../core/groups/group-state.ts';
import { type HoldingClass, holdingClasses, holdsRetention } from '../../core/groups/retry-hold.ts';
import type { Offset, StreamId } from '../../core/log/ids.ts';
import type { RetentionHolder } from '../../core/log/retention.ts';
import { endOfDisuse, type Uptime } from '../../core/uptime.ts';
import type { GroupEntry, StoredGroup } from '../../ports/groups.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import type { AwsContext } from '../aws-context.ts';
import { textOf } from '../shared/attribute.ts';
import type { Item, Table } from '../shared/table.ts';
import { groupListPartition, hotKey, tailKey } from '../shared/table-key.ts';
import { getAll, listByName, queryPages } from '../shared/table-reads.ts';
import { loadAnchor, type TableContext } from '../shared/transaction-visibility.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { GroupCache } from './group-cache.ts';
import { decodeGroupItem } from './group-item.ts';
import { decodeHot, type HotGroup, rowsVersionOf } from './hot-item.ts';
import { loadRows } from './row-item.ts';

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

export function listGroupNames(
  table: Table,
  streamId: StreamId,
  query: ListQuery,
): Promise<readonly Pick<GroupEntry, 'name'>[]> {
  const entriesOf = (items: readonly Item[]) =>
    items.map((item) => ({ name: textOf(item, 's') as GroupName }));
  return listByName(table, { k: groupListPartition(streamId), entriesOf }, query);
}

type HolderContext = TableContext & Pick<AwsContext, 'uptime'>;

const HOLDERS_PER_PAGE = 1_000;

export function loadHolders(
  context: HolderContext,
  stream: CachedStream,
): Promise<readonly RetentionHolder[]> {
  return Array.fromAsync(holdersOf(context, stream));
}

/** Reads the groups as the caller iterates. */
export async function* holdersOf(
  context: HolderContext,
  { name, tail: { streamId, first } }: CachedStream,
  adjust = (settings: GroupSettings): GroupSettings => settings,
): AsyncGenerator<RetentionHolder> {
  await loadAnchor(context, tailKey(name));
  let uptime: Uptime | undefined;
  for await (const { entry: stored, hot } of allGroups(context.table, streamId)) {
    if (hot === undefined) continue;
    const entry = { ...stored, settings: adjust(stored.settings) };
    const committed = Math.max(await lowestHeld(context, { entry, ...hot }, first), first);
    const inactiveAfterMs = entry.push ? undefined : entry.settings.inactiveAfterMs;
    if (inactiveAfterMs === undefined) {
      yield { group: entry.name, committed };
      continue;
    }
    uptime ??= await context.uptime.load();
    const inactiveAtMs = endOfDisuse(uptime, hot.state.usedMs, inactiveAfterMs);
    yield { group: entry.name, committed, inactiveAtMs };
  }
}

async function* allGroups(table: Table, id: StreamId): AsyncGenerator<Listed> {
  const range = { k: groupListPartition(id), limit: HOLDERS_PER_PAGE };
  for await (const items of queryPages(table, range)) {
    const entries = items.map((item) => decodeGroupItem(item, id));
    yield* await withHot(table, entries);
  }
}

const RETRY_SCANS_MAX = 4;

/**
 * The lowest offset that the state or a row holds. A scan can miss a row that is moving (PROTOCOL R20), even into the
 * state, so it counts only if no row changed meanwhile. If rows keep changing, the group holds everything until the
 * next check.
 */
async function lowestHeld(
  context: TableContext,
  { entry, state: read }: StoredGroup,
  first: Offset,
): Promise<number> {
  let state = read;
  for (let scan = 0; scan < RETRY_SCANS_MAX; scan++) {
    const floor = retentionFloorOf(afterPendingSeek(state), first);
    const classes = holdingClasses(entry.settings, state, entry.push !== undefined).filter(
      ({ end }) => end > first,
    );
    if (classes.length === 0) return floor;
    const lowest = await Promise.all(
      classes.map((one) => lowestHolding(context, entry, { ...one, first })),
    );
    const [after] = await context.table.transactGet([hotKey(entry.groupId)]);
    if (after === undefined || rowsVersionOf(after) === state.rowsVersion)
      return Math.min(floor, ...lowest);
    state = decodeHot(after).state;
  }
  return first;
}

async function lowestHolding(
  context: TableContext,
  { groupId, settings }: GroupEntry,
  { kind, end, first }: HoldingClass & { readonly first: Offset },
): Promise<number> {
  for (let query = { kind, from: 0, limit: 1 }; ; ) {
    const rows = await loadRows(context, groupId, query);
    const holding = rows.find((row) => holdsRetention(row, first, settings));
    const last = rows.at(-1);
    if (holding && rowOffset(holding) < end) return rowOffset(holding);
    if (holding || last === undefined || rows.length < query.limit) return Number.POSITIVE_INFINITY;
    query = { kind, from: rowOffset(last) + 1, limit: 1_000 };
  }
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
