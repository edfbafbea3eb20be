/** Asks maintenance to look for the delayed messages of a deleted target (PROTOCOL R12c). */
import type { StreamId } from '../../../core/log/ids.ts';
import { numberValue } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { shardKey, timerPartition, timerShard } from '../shared/table-key.ts';
import { BEYOND_IDS, FIRST_ID } from './list-delayed.ts';
import { newShard } from './shard-item.ts';

export async function requestOrphanScan(table: Table, target: StreamId): Promise<void> {
  const shard = timerShard(target);
  const { items } = await table.query({
    k: timerPartition(shard),
    from: FIRST_ID,
    to: BEYOND_IDS,
    limit: 1,
  });
  if (items.length === 0) return;
  await table.put(newShard(shard), 'versioned');
  await table.update(
    {
      key: shardKey(shard),
      update: 'SET #r = :one',
      condition: 'attribute_exists(#k)',
      values: { ':one': numberValue(1) },
    },
    'hint',
  );
}
