/**
 * Lists a stream's groups and the offsets they retain (SPEC T8). The list is read before the hot
 * items and can miss a group created in between; retention's trim then fails its condition
 * (PROTOCOL T8).
 */

import { refusingDestinations } from '../../core/dead-letters/outbox.ts';
import type { GroupName, GroupSettings } from '../../core/groups/group.ts';
import type { StreamId } from '../../core/log/ids.ts';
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
import { decodeHot, type HotGroup } from './hot-item.ts';
import { lowestHeld } from './lowest-held.ts';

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
    const holder = { group: entry.name, committed, ...refusingDestinations(hot.state.outbox) };
    const inactiveAfterMs = entry.push ? undefined : entry.settings.inactiveAfterMs;
    if (inactiveAfterMs === undefined) {
      yield holder;
      continue;
    }
    uptime ??= await context.uptime.load();
    const inactiveAtMs = endOfDisuse(uptime, hot.state.usedMs, inactiveAfterMs);
    yield { ...holder, inactiveAtMs };
  }
}

async function* allGroups(table: Table, id: StreamId): AsyncGenerator<Listed> {
  const range = { k: groupListPartition(id), limit: HOLDERS_PER_PAGE };
  for await (const items of queryPages(table, range)) {
    const entries = items.map((item) => decodeGroupItem(item, id));
    yield* await withHot(table, entries);
  }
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
