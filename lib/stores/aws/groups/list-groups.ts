/**
 * Lists a stream's groups and the offsets they retain (SPEC T8). The list is read before the hot
 * items and can miss a group created in between; retention's trim then fails its condition
 * (PROTOCOL T8).
 */

import { refusingDestinations } from '../../../core/dead-letters/outbox.ts';
import type { GroupName, GroupSettings } from '../../../core/groups/group.ts';
import { inUseUntilMs } from '../../../core/groups/retention-hold.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import type { RetentionHolder } from '../../../core/log/retention.ts';
import { endOfDisuse, type Uptime } from '../../../core/uptime.ts';
import type { GroupEntry, StoredGroup } from '../../../ports/groups.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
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
import { readUse, superStreamOf, type UseQuery } from './partition-use.ts';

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

type HolderContext = TableContext &
  Pick<AwsContext, 'uptime' | 'superStreams' | 'partitionSharing'>;

interface HolderQuery {
  /** The time for which the caller judges the holders. An `inactiveAtMs` that is later than this may be too early. */
  readonly nowMs: number;
  readonly adjust?: (settings: GroupSettings) => GroupSettings;
}

const HOLDERS_PER_PAGE = 1_000;
/** Groups whose rows are scanned at a time. A publish that opens a segment waits for them. */
const SCANS_MAX = 16;

export function loadHolders(
  context: HolderContext,
  stream: CachedStream,
  nowMs: number,
): Promise<readonly RetentionHolder[]> {
  return Array.fromAsync(holdersOf(context, stream, { nowMs }));
}

/** Reads the groups as the caller iterates. */
export async function* holdersOf(
  context: HolderContext,
  stream: CachedStream,
  { nowMs, adjust = (settings) => settings }: HolderQuery,
): AsyncGenerator<RetentionHolder> {
  const { streamId, first } = stream.tail;
  await loadAnchor(context, tailKey(stream.name));
  let uptime: Promise<Uptime> | undefined;
  const holderOf = async ({ entry: stored, hot }: Listed): Promise<RetentionHolder[]> => {
    if (hot === undefined) return [];
    const entry = { ...stored, settings: adjust(stored.settings) };
    const committed = Math.max(await lowestHeld(context, { entry, ...hot }, first), first);
    const holder = { group: entry.name, committed, ...refusingDestinations(hot.state.outbox) };
    const inactiveAfterMs = entry.push ? undefined : entry.settings.inactiveAfterMs;
    if (inactiveAfterMs === undefined) return [holder];
    uptime ??= context.uptime.load();
    const known = await uptime;
    const endOf = (sinceMs: number) => endOfDisuse(known, sinceMs, inactiveAfterMs);
    const sinceMs = await latestUseMs(context, stream, {
      group: entry.name,
      ownMs: inUseUntilMs(hot.state),
      suffices: (untilMs) => endOf(untilMs) > nowMs,
    });
    return [{ ...holder, inactiveAtMs: endOf(sinceMs) }];
  };
  for await (const some of allGroups(context.table, streamId))
    yield* (await Promise.all(some.map(holderOf))).flat();
}

interface UseSearch {
  readonly group: GroupName;
  /** The use in the stream itself. */
  readonly ownMs: number;
  suffices(untilMs: number): boolean;
}

/** The latest use in any partition, or the first one that suffices (SPEC T30). */
async function latestUseMs(
  context: HolderContext,
  stream: CachedStream,
  { group, ownMs, suffices }: UseSearch,
): Promise<number> {
  const superStream = suffices(ownMs) ? undefined : await superStreamOf(context, stream);
  if (superStream === undefined) return ownMs;
  const read = (query: UseQuery) =>
    context.partitionSharing?.use.read(query) ?? readUse(context.table, query);
  // The first partition stores the members for all (SPEC SS6), so it usually saves reading the others.
  const inFirstMs = await read({ superStream, group, partitions: 1 });
  if (suffices(inFirstMs)) return inFirstMs;
  return Math.max(ownMs, inFirstMs, await read({ superStream, group }));
}

async function* allGroups(table: Table, id: StreamId): AsyncGenerator<readonly Listed[]> {
  const range = { k: groupListPartition(id), limit: HOLDERS_PER_PAGE };
  for await (const items of queryPages(table, range)) {
    const entries = items.map((item) => decodeGroupItem(item, id));
    const listed = await withHot(table, entries);
    for (let at = 0; at < listed.length; at += SCANS_MAX) yield listed.slice(at, at + SCANS_MAX);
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
