/**
 * The Groups port on DynamoDB (PROTOCOL R15). Stream existence comes from the cache, because
 * callers have just refreshed it through LogStore.tail.
 */

import type { GroupId, MemberName } from '../../../core/groups/group.ts';
import type { Structure } from '../../../core/groups/group-change.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import type { Groups } from '../../../ports/groups.ts';
import type { AwsContext } from '../aws-context.ts';
import { wakeForDeadlines } from '../delayed/wake-deliverer.ts';
import { textOf, textValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { memberNameKey } from '../shared/table-key.ts';
import { getAll } from '../shared/table-reads.ts';
import { changeGroup } from './change-group.ts';
import { createGroup, removeGroup, saveGroupSettings } from './create-group.ts';
import { deleteLease, findDueLeases, postponeLease } from './due-lease.ts';
import { GroupCache } from './group-cache.ts';
import { loadLanes } from './lane-item.ts';
import { listGroupNames, listGroups, loadHolders } from './list-groups.ts';
import { reportedUse, superStreamOf } from './partition-use.ts';
import { loadDueRows, loadLastRetries, loadRows } from './row-item.ts';
import { seekGroup } from './seek-group.ts';

export function createAwsGroups(context: AwsContext): Groups {
  const { table, streams } = context;
  const cache = new GroupCache(context);
  const use = reportedUse(table, context.clock);
  const streamOf = async (id: StreamId) => await streams.cachedById(id);
  return {
    async create(group) {
      const stream = await streamOf(group.streamId);
      return stream === undefined ? 'stream_gone' : await createGroup(context, stream, group);
    },
    load: async (streamId, name) =>
      (await streamOf(streamId)) && (await cache.load(streamId, name)),
    list: async (streamId, query) =>
      (await streamOf(streamId)) ? await listGroups(table, cache, { streamId, query }) : [],
    names: async (streamId, query) =>
      (await streamOf(streamId)) ? await listGroupNames(table, streamId, query) : [],
    async saveSettings(group, change) {
      const stream = await streamOf(group.streamId);
      if (stream === undefined) return false;
      return await saveGroupSettings(context, stream, { group, ...change });
    },
    async remove(group) {
      const stream = await streamOf(group.streamId);
      return stream !== undefined && (await removeGroup(context, stream, group));
    },
    rows: ({ groupId, asOf }, query) =>
      loadRows(context, groupId, { ...query, anchor: cache.anchorOf(asOf) }),
    dueRows: ({ groupId, asOf }, limit, fromMs = 0) =>
      loadDueRows(context, groupId, { limit, fromMs, anchor: cache.anchorOf(asOf) }),
    lastRetries: ({ groupId, asOf }, limit, hash) =>
      loadLastRetries(context, groupId, { limit, hash, anchor: cache.anchorOf(asOf) }),
    lanes: ({ groupId }, indexes) => loadLanes(context, groupId, indexes),
    async change(group, change) {
      const stream = await streamOf(group.streamId);
      if (stream === undefined) return { kind: 'gone' };
      const outcome = await changeGroup(context, { group, stream }, change);
      if (outcome.kind === 'done' && change.structure)
        await wakeForCheck(context, group.streamId, change.structure);
      return outcome;
    },
    async seek(group, request) {
      const stream = await streamOf(group.streamId);
      return stream === undefined ? 'gone' : await seekGroup(context, { stream, group, request });
    },
    saveMemberName: ({ groupId }, key, name) => saveMemberName(table, groupId, { key, name }),
    memberNames: ({ groupId }, keys) => memberNames(table, groupId, keys),
    dueLeases: (beforeMs, limit) => findDueLeases(table, beforeMs, limit),
    wakeForCheck: (id) => wakeForDeadlines(context, [{ id, dueMs: context.clock.nowMs() }]),
    endDueLease: (due) => deleteLease(table, due),
    postponeDueLease: (due, dueMs) => postponeLease(context, due, dueMs),
    async holders(streamId) {
      const stream = await streams.loadById(streamId);
      const sharing = { ...context, partitionSharing: { use: use() } };
      return stream === undefined ? [] : await loadHolders(sharing, stream, context.clock.nowMs());
    },
    async useInPartitionsUntilMs(streamId, group) {
      const stream = await streamOf(streamId);
      const superStream = stream && (await superStreamOf(context, stream));
      return superStream ? await use().read({ superStream, group }) : 0;
    },
  };
}

interface NamedMember {
  readonly key: string;
  readonly name: MemberName;
}

async function saveMemberName(table: Table, id: GroupId, member: NamedMember): Promise<void> {
  const { k, s } = memberNameKey(id, member.key);
  const item = { k: textValue(k), s: textValue(s), n: textValue(member.name) };
  await table.put({ item }, 'orphan');
}

async function memberNames(
  table: Table,
  id: GroupId,
  keys: readonly string[],
): Promise<ReadonlyMap<string, MemberName>> {
  const items = await getAll(
    table,
    [...new Set(keys)].map((key) => memberNameKey(id, key)),
  );
  return new Map(items.map((item) => [textOf(item, 's'), textOf(item, 'n') as MemberName]));
}

/**
 * Starts the deliverer for a check that is due at once, for a queue's first expiry, or for one before the scheduled check
 * (PROTOCOL R12a).
 */
async function wakeForCheck(
  context: AwsContext,
  id: StreamId,
  { queue, leaseDueMs }: Structure,
): Promise<void> {
  if (leaseDueMs && leaseDueMs <= context.clock.nowMs())
    return await wakeForDeadlines(context, [{ id, dueMs: leaseDueMs }]);
  if (queue === undefined || (queue.expiries.length > 1 && leaseDueMs === undefined)) return;
  await wakeForDeadlines(
    context,
    queue.expiries.map(({ dueMs }) => ({ id, dueMs })),
  );
}
