/**
 * Writes a tombstone for each group of a deleted stream before removing the group list (PROTOCOL
 * R10), so that late writes to a group are swept too.
 */
import { groupId } from '../../core/groups/group.ts';
import type { StreamId } from '../../core/log/ids.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { groupListPartition, groupTombstoneKey } from '../shared/table-key.ts';

/** Bounded by the connections a process can spare. */
const WRITE_CONCURRENCY = 16;

/** Returns the number of groups. */
export async function sweepGroups(
  { table, clock }: Pick<AwsContext, 'table' | 'clock'>,
  id: StreamId,
): Promise<number> {
  const k = groupListPartition(id);
  const putTombstone = async (item: Item) => {
    const tombstone = groupTombstoneKey(groupId(hexOf(item, 'i')));
    const deletedMs = numberValue(clock.nowMs());
    const put = { k: textValue(tombstone.k), s: textValue(tombstone.s), d: deletedMs };
    await table.put({ item: put }, 'harmless');
  };
  let removed = 0;
  for (;;) {
    const { items } = await table.query({ k, limit: WRITE_CONCURRENCY });
    if (items.length === 0) return removed;
    await Promise.all(items.map(putTombstone));
    await table.deleteMany(items.map((item) => ({ k, s: textOf(item, 's') })));
    removed += items.length;
  }
}
