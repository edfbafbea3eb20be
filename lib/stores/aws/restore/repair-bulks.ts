/** Makes the items of a bulk agree after a restore has kept only part of a transaction (PROTOCOL R12b, R36). */
import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import { countOf } from '../../../core/groups/offset-runs.ts';
import { plural } from '../../../core/plural.ts';
import { bulkIndexKey, loadIndexes } from '../delayed/bulk-index.ts';
import {
  bulkStateKey,
  encodePointer,
  listBulks,
  loadBulk,
  pointedBulk,
} from '../delayed/bulk-item.ts';
import { FIRST_ID } from '../delayed/list-delayed.ts';
import { timerIdOf } from '../delayed/timer-item.ts';
import type { Item, Table } from '../shared/table.ts';
import { TIMER_SHARDS, timerPartition } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { keyOf } from '../shared/transaction-visibility.ts';

type NoteLoss = (bulk: string, what: string) => Promise<void>;

/**
 * Deletes a pointer whose bulk is confirmed to lack its state or index, which only a restore in the middle of a
 * transaction causes. Returns how many messages were pending at most, or undefined if the bulk is whole.
 */
export async function removeDanglingPointer(
  table: Table,
  item: Item,
  noteLoss?: NoteLoss,
): Promise<number | undefined> {
  const key = pointedBulk(item);
  if (key === undefined) return undefined;
  const bulk = await loadBulk(table, key);
  const index = (await loadIndexes({ table }, [key])).get(key);
  if (bulk !== undefined && index !== undefined) return undefined;
  const indexed = index ? index.count - countOf(index.before(timerIdOf(item))) : 0;
  const count = bulk ? countOf(bulk.pending) : indexed;
  // The pointer itself stands for one message.
  const lost = Math.max(count, 1);
  await noteLoss?.(key, describeRemains(item, lost));
  for (const rest of [bulkStateKey(key), bulkIndexKey(key), keyOf(item)])
    await table.delete({ key: rest }, 'obsolete');
  return lost;
}

export function describeRemains(item: Item, count: number): string {
  return `removed the remains of the partly restored bulk ${pointedBulk(item)}, which lost up to ${plural(count, 'delayed message')}`;
}

/** Gives each bulk one pointer, at its first pending message. No other process may write meanwhile. */
export async function* repairBulks(table: Table, noteLoss: NoteLoss): AsyncGenerator<string> {
  const heads = new Map<string, DelayedId>();
  for (const bulk of await listBulks(table)) {
    const item = encodePointer(bulk, bulk.pointer);
    heads.set(bulk.key, bulk.pointer);
    const written = await table.put({ item, condition: 'attribute_not_exists(#k)' }, 'repair');
    if (written.kind === 'done') yield `scheduled the delayed messages of bulk ${bulk.key} again`;
  }
  for (let shard = 0; shard < TIMER_SHARDS; shard++)
    for await (const item of queryAll(table, { k: timerPartition(shard), from: FIRST_ID }))
      yield* repairPointer(table, item, { heads, noteLoss });
}

async function* repairPointer(
  table: Table,
  item: Item,
  {
    heads,
    noteLoss,
  }: { readonly heads: ReadonlyMap<string, DelayedId>; readonly noteLoss: NoteLoss },
): AsyncGenerator<string> {
  const key = pointedBulk(item);
  if (key === undefined) return;
  if (heads.has(key) && heads.get(key) !== timerIdOf(item)) {
    await table.delete({ key: keyOf(item) }, 'repair');
    yield `removed an outdated pointer to bulk ${key}`;
    return;
  }
  const count = await removeDanglingPointer(table, item, noteLoss);
  if (count !== undefined) yield describeRemains(item, count);
}
