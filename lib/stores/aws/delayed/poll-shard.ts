/** The one read that decides whether a shard has work. Its own item and its wake flag sort before its messages. */
import type { Item, Table } from '../shared/table.ts';
import { shardKey, timerPartition } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { keyOf } from '../shared/transaction-visibility.ts';
import { BEYOND_IDS, FIRST_ID } from './list-delayed.ts';
import { decodeProgress, type ShardProgress } from './shard-item.ts';
import { hasWakeFlag } from './wake-deliverer.ts';

const POLLED_ITEMS = 3;

export interface ShardPoll extends ShardProgress {
  /** The earliest message, or the pointer to it. */
  readonly first: Item | undefined;
  /** The items whose wake flag is set. */
  readonly flagged: readonly Item[];
}

export async function pollShard(table: Table, shard: number): Promise<ShardPoll> {
  const range = { k: timerPartition(shard), to: BEYOND_IDS, limit: POLLED_ITEMS };
  const leading: Item[] = [];
  let first: Item | undefined;
  for await (const item of queryAll(table, range)) {
    if (keyOf(item).s >= FIRST_ID) {
      first = item;
      break;
    }
    leading.push(item);
  }
  const own = leading.find((item) => keyOf(item).s === shardKey(shard).s);
  return { ...decodeProgress(own), first, flagged: leading.filter(hasWakeFlag) };
}
