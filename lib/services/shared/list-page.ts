/** Fetches a page plus one item, to determine whether more exist. */

import { isHiddenStream } from '../../core/log/ids.ts';
import { LIST_LIMIT_MAX } from '../../core/log/limits.ts';
import type { Catalog, StreamEntry } from '../../ports/catalog.ts';
import type { ListQuery } from '../../ports/log-store.ts';

export interface ListPage<Item> {
  readonly items: readonly Item[];
  readonly hasMore: boolean;
}

export async function listPage<Item>(
  query: ListQuery,
  list: (query: ListQuery) => Promise<readonly Item[]>,
): Promise<ListPage<Item>> {
  const items = await list({ ...query, limit: query.limit + 1 });
  return { items: items.slice(0, query.limit), hasMore: items.length > query.limit };
}

/** The catalog holds streams and queues, so this reads past entries of the other kind. */
export function listCatalog(
  catalog: Catalog,
  kind: 'stream' | 'queue',
  query: ListQuery,
): Promise<ListPage<StreamEntry>> {
  return listPage(query, async (wider) => {
    const found: StreamEntry[] = [];
    for (let page = wider; ;) {
      const entries = await catalog.list({ ...page, needs: kind });
      found.push(
        ...entries.filter(
          ({ name, settings }) =>
            !isHiddenStream(name) && (settings.queue ? 'queue' : 'stream') === kind,
        ),
      );
      const last = entries[page.limit - 1];
      if (last === undefined || found.length >= wider.limit) return found;
      page = { ...page, startAfter: last.name, limit: Math.min(page.limit * 4, LIST_LIMIT_MAX) };
    }
  });
}
