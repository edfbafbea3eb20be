/**
 * The schedule of group maintenance (PROTOCOL R14), sorted by due time. It has its own partitions
 * so that stream maintenance and lease expiry do not scan each other's entries. The key is
 * `L<shard>` / `<due ms, 12 hex digits><group id>`. Attributes: i stream id, t stream name, n group
 * name, v a version that is unique to each put.
 */
import { type GroupName, groupId } from '../../../core/groups/group.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import type { DueLease } from '../../../ports/groups.ts';
import { type DueContext, putTask, TIME_DIGITS, timeText } from '../maintenance/due-work.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import { bytesValue, hexOf, hexValue, textOf, textValue } from '../shared/attribute.ts';
import type { Item, ItemKey, Table } from '../shared/table.ts';
import { LEASE_SHARDS, leasePartition, leaseShard } from '../shared/table-key.ts';
import { streamIdOf } from '../streams/stream-loader.ts';

type ScheduledLease = Omit<DueLease, 'version'>;

export async function putLease(context: DueContext, lease: ScheduledLease): Promise<void> {
  const { k, s } = leaseKey(lease);
  await putTask(context.table, () => ({
    k: textValue(k),
    s: textValue(s),
    i: hexValue(lease.streamId),
    t: textValue(lease.stream),
    n: textValue(lease.name),
    v: bytesValue(mintUlid(context)),
  }));
}

export async function findDueLeases(
  table: Table,
  beforeMs: number,
  limit: number,
): Promise<readonly DueLease[]> {
  const to = timeText(beforeMs);
  const shards = Array.from({ length: LEASE_SHARDS }, (_, shard) => shard);
  const pages = await Promise.all(
    shards.map((shard) => table.query({ k: leasePartition(shard), to, limit })),
  );
  const found = pages.flatMap(({ items }) => items.map(decodeLease));
  return found.sort((a, b) => a.dueMs - b.dueMs).slice(0, limit);
}

/** Keeps an entry that was rewritten since it was read. */
export async function deleteLease(table: Table, lease: DueLease): Promise<void> {
  const version = hexValue(lease.version ?? '');
  await table.delete(
    { key: leaseKey(lease), condition: '#v = :version', values: { ':version': version } },
    'versioned',
  );
}

/** The successor comes first, and also serves the writers that rely on the old entry. */
export async function postponeLease(
  context: DueContext,
  lease: DueLease,
  dueMs: number,
): Promise<void> {
  await putLease(context, { ...lease, dueMs });
  await deleteLease(context.table, lease);
}

function leaseKey({ groupId: id, dueMs }: ScheduledLease): ItemKey {
  return { k: leasePartition(leaseShard(id)), s: `${timeText(dueMs)}${id}` };
}

function decodeLease(item: Item): DueLease {
  const s = textOf(item, 's');
  return {
    streamId: streamIdOf(item),
    stream: textOf(item, 't') as StreamName,
    groupId: groupId(s.slice(TIME_DIGITS)),
    name: textOf(item, 'n') as GroupName,
    dueMs: Number.parseInt(s.slice(0, TIME_DIGITS), 16),
    version: hexOf(item, 'v'),
  };
}
