/** Reads that take more than one DynamoDB request. */

import type { ListQuery } from '../../../ports/log-store.ts';
import { compareBytes } from '../../format/ulid.ts';
import { textOf } from './attribute.ts';
import type { Item, ItemKey, QueryRequest, Table } from './table.ts';

/** The limit of BatchGetItem and TransactGetItems. */
export const KEYS_PER_READ_MAX = 100;

/** Reads any number of distinct keys. Absent items are left out. */
export async function getAll(
  table: Table,
  keys: readonly ItemKey[],
  read: 'getMany' | 'transactGet' = 'getMany',
): Promise<readonly Item[]> {
  const items: Item[] = [];
  for (let at = 0; at < keys.length; at += KEYS_PER_READ_MAX) {
    items.push(...(await table[read](keys.slice(at, at + KEYS_PER_READ_MAX))));
  }
  return items;
}

/**
 * Fetches pages as the caller iterates. `request.limit` is the page size. If given, `remaining`
 * sets the size of each page instead, and the query ends when it returns 0.
 */
export async function* queryPages(
  table: Table,
  request: QueryRequest,
  remaining?: () => number,
): AsyncGenerator<readonly Item[]> {
  let page: string | undefined;
  do {
    const { items, next } = await table.query({
      ...request,
      ...(remaining && { limit: remaining() }),
      ...(page !== undefined && { page }),
    });
    yield items;
    page = next;
  } while (page !== undefined && (remaining === undefined || remaining() > 0));
}

/** Like `queryPages`, item by item. */
export async function* queryAll(
  table: Table,
  request: QueryRequest,
  remaining?: () => number,
): AsyncGenerator<Item> {
  for await (const items of queryPages(table, request, remaining)) yield* items;
}

/** Reads `limit` items from a key on. Wraps around to `first`, so that all items are equally likely to be scanned. */
export async function scanFrom(
  table: Table,
  { k, s }: ItemKey,
  { limit, first }: { readonly limit: number; readonly first?: string },
): Promise<readonly Item[]> {
  const { items } = await table.query({ k, from: s, limit });
  if (items.length >= limit) return items;
  const wrapped = await table.query({
    k,
    ...(first !== undefined && { from: first }),
    to: s,
    limit: limit - items.length,
  });
  return [...items, ...wrapped.items];
}

export interface NamedList<Entry> {
  readonly k: string;
  /** Precedes the name in each sort key. */
  readonly keyPrefix?: string;
  /** Decodes the items in order, and may omit hidden ones. */
  entriesOf(items: readonly Item[]): readonly Entry[] | Promise<readonly Entry[]>;
}

/** Reads one page of a partition whose sort keys are names, in byte order and strongly consistent. */
export async function listByName<Entry extends { readonly name: string }>(
  table: Table,
  { k, keyPrefix = '', entriesOf }: NamedList<Entry>,
  { prefix, startAfter, limit }: ListQuery,
): Promise<readonly Entry[]> {
  const entries: Entry[] = [];
  const isResumed = compareBytes(Buffer.from(startAfter), Buffer.from(prefix)) > 0;
  const from = keyPrefix + (isResumed ? startAfter : prefix);
  const range = { k, ...(from !== '' && { from }) };
  // One extra, because the range includes `startAfter`.
  for await (const items of queryPages(table, range, () => limit - entries.length + 1)) {
    for (const entry of await entriesOf(items)) {
      if (entry.name === startAfter) continue;
      if (!entry.name.startsWith(prefix) || entries.length === limit) return entries;
      entries.push(entry);
    }
  }
  return entries;
}

export async function existingKeys(
  table: Table,
  keys: readonly ItemKey[],
): Promise<readonly ItemKey[]> {
  return (await getAll(table, keys)).map((item) => ({
    k: textOf(item, 'k'),
    s: textOf(item, 's'),
  }));
}
