/** Deletes ranges of items. */

import { textOf } from './attribute.ts';
import type { ItemKey, Table } from './table.ts';
import { queryPages } from './table-reads.ts';

/** A run's deadline cannot interrupt the deletion of a page, and a page of 1 MB can take 15 s. */
const ITEMS_PER_PAGE = 100;

/** Deletes a partition, or its sort keys in [from, to], and returns the number of items. */
export async function removeItems(
  table: Table,
  partition: string,
  {
    beforeDelete,
    afterDelete,
    ...range
  }: {
    readonly from?: string;
    readonly to?: string;
    readonly beforeDelete?: (keys: readonly ItemKey[]) => Promise<void>;
    readonly afterDelete?: () => Promise<void>;
  } = {},
): Promise<number> {
  let removed = 0;
  for await (const items of queryPages(table, { k: partition, ...range, limit: ITEMS_PER_PAGE })) {
    if (items.length === 0) continue;
    const keys = items.map((item) => ({ k: partition, s: textOf(item, 's') }));
    if (beforeDelete) await beforeDelete(keys);
    await table.deleteMany(keys);
    if (afterDelete) await afterDelete();
    removed += keys.length;
  }
  return removed;
}
