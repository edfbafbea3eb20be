/** Stores items by key, and queries a partition in pages. */
import type { Item, ItemKey, QueryPage, QueryRequest } from '../../lib/stores/aws/shared/table.ts';
import { compareText } from './expressions/attribute-order.ts';
import { itemBytes } from './expressions/item-size.ts';
import { checkedKey } from './expressions/plan-write.ts';
import { ValidationException } from './expressions/validation-exception.ts';
import { createTextOrderedMap, type TextOrderedMap } from './text-order.ts';

const PAGE_BYTES_MAX = 1024 * 1024;

/** Undefined means that the item does not exist. */
export interface ItemChange {
  readonly key: ItemKey;
  readonly before: Item | undefined;
  readonly after: Item | undefined;
}

export interface StoredItems {
  get(key: ItemKey): Item | undefined;
  /** Undefined deletes the item. */
  set(key: ItemKey, item: Item | undefined): void;
  query(request: QueryRequest): QueryPage;
  /** All items, ordered by partition and sort key. */
  all(): readonly Item[];
  /** Reports each later change. A transaction's changes are reported one by one. */
  watch(tell: (change: ItemChange) => void): void;
}

export function createStoredItems(): StoredItems {
  const partitions = createTextOrderedMap<TextOrderedMap<Item>>();
  const watchers: ((change: ItemChange) => void)[] = [];

  function partition(k: string): TextOrderedMap<Item> {
    const items = partitions.get(k) ?? createTextOrderedMap<Item>();
    partitions.set(k, items);
    return items;
  }

  return {
    get: ({ k, s }) => partitions.get(k)?.get(s),
    watch: (tell) => watchers.push(tell),
    set({ k, s }, item) {
      const change = { key: { k, s }, before: partitions.get(k)?.get(s), after: item };
      for (const tell of watchers) tell(change);
      if (item === undefined) partitions.get(k)?.delete(s);
      else partition(k).set(s, item);
    },
    query: (request) => pageOf(partitions.get(request.k), request),
    all: () => partitions.entries().flatMap(([, items]) => items.entries().map(([, item]) => item)),
  };
}

function pageOf(partition: TextOrderedMap<Item> | undefined, request: QueryRequest): QueryPage {
  checkQuery(request);
  const { k, from, to, limit, descending = false } = request;
  const previous = request.page === undefined ? undefined : decodePage(k, request.page);
  const items: Item[] = [];
  let [last, bytes] = ['', 0];
  const lowest = descending ? from : (previous ?? from);
  const highest = descending ? (previous ?? to) : to;
  for (const [s, item] of partition?.range(lowest, highest, descending) ?? []) {
    if (previous !== undefined && (s === previous || !isInRange(s, request))) continue;
    bytes += itemBytes(item);
    if (bytes > PAGE_BYTES_MAX) return { items, next: encodePage(k, last) };
    last = s;
    // Like DynamoDB, returns a next page after a full one, even if no item is left.
    if (items.push(item) === limit) return { items, next: encodePage(k, last) };
  }
  return { items };
}

function checkQuery({ k, from, to, limit }: QueryRequest): void {
  checkedKey({ k, s: from ?? to ?? 'any' });
  if (from !== undefined && to !== undefined && compareText(from, to) > 0) {
    throw new ValidationException(
      'Invalid KeyConditionExpression: The BETWEEN operator requires upper bound to be greater than or equal to lower bound',
    );
  }
  if (limit === undefined || (Number.isSafeInteger(limit) && limit >= 1)) return;
  throw new ValidationException(`Limit must be a whole number of at least 1: ${limit}`);
}

function isInRange(s: string, { from = s, to = s }: QueryRequest): boolean {
  return compareText(from, s) <= 0 && compareText(s, to) <= 0;
}

function encodePage(k: string, s: string): string {
  return JSON.stringify([k, s]);
}

/** A page token is valid only for its own partition. */
function decodePage(k: string, page: string): string {
  const prefix = `[${JSON.stringify(k)},`;
  if (!page.startsWith(prefix)) {
    throw new ValidationException('The provided starting key is invalid: of another query');
  }
  return String(JSON.parse(page.slice(prefix.length, -1)));
}
