/**
 * Finds, lists and counts delayed messages. Those with a deleted target stay for a while, so each
 * page checks its targets and hides them.
 */
import type { DelayedId } from '../../core/delayed/delayed-id.ts';
import type { DelayedMessage, DelayTarget } from '../../core/delayed/delayed-message.ts';
import { countOf } from '../../core/groups/offset-runs.ts';
import type { DelayedQuery } from '../../ports/timers.ts';
import { destinationKey } from '../exchanges/bind-exchange.ts';
import { hexOf, textOf } from '../shared/attribute.ts';
import type { Item, ItemKey, QueryPage, Table } from '../shared/table.ts';
import { TIMER_SHARDS, timerKey, timerPartition, timerShard } from '../shared/table-key.ts';
import { getAllConfirmed } from '../shared/transaction-visibility.ts';
import { type Bulk, listBulks, pendingTimers, pointedBulk } from './bulk-item.ts';
import { decodeTimer, type StoredTimer } from './timer-item.ts';

const SHARDS = Array.from({ length: TIMER_SHARDS }, (_, shard) => shard);
/** This range covers every message id and excludes the shard's own item. */
export const FIRST_ID = '0';
export const BEYOND_IDS = 'g';

/** Bounds memory while counting. */
const PAGE = 1_000;

/** The id does not identify the shard, so all shards are read. */
export async function findTimer(table: Table, id: DelayedId): Promise<StoredTimer | undefined> {
  const keys = SHARDS.map((shard) => timerKey(shard, id));
  const item = (await table.getMany(keys))[0] ?? (await table.transactGet(keys))[0];
  if (item !== undefined && !pointedBulk(item)) return decodeTimer(item);
  for (const bulk of await listBulks(table, id)) {
    const timer = (await pendingTimers(table, bulk)).find(({ message }) => message.id === id);
    if (timer !== undefined) return timer;
  }
  return undefined;
}

export async function hasTarget(table: Table, { target }: DelayedMessage): Promise<boolean> {
  return (await liveTargets(table, [target])).has(target.id);
}

/** In release order. */
export async function listDelayed(
  table: Table,
  { target, startAfter, before = BEYOND_IDS, limit }: DelayedQuery,
): Promise<readonly DelayedMessage[]> {
  const found: DelayedMessage[] = [];
  let after = startAfter;
  while (found.length < limit) {
    const page = await nextPage(table, { target, startAfter: after, before, limit });
    found.push(...(await withLiveTargets(table, page.messages)));
    if (page.end === undefined) break;
    after = page.end;
  }
  for (const bulk of await liveBulks(table, target)) {
    if (bulk.last <= startAfter || bulk.head > (found[limit - 1]?.id ?? before)) continue;
    const later = (await pendingTimers(table, bulk))
      .map(({ message }) => message)
      .filter(({ id }) => id > startAfter && id < before);
    found.push(...later.slice(0, limit));
    found.sort((a, b) => (a.id < b.id ? -1 : 1)).splice(limit);
  }
  return found.slice(0, limit);
}

async function liveBulks(table: Table, target: DelayTarget | undefined): Promise<readonly Bulk[]> {
  const bulks = (await listBulks(table)).filter(
    (bulk) => target === undefined || bulk.target.id === target.id,
  );
  return await withLiveTargets(
    table,
    bulks.sort((a, b) => (a.head < b.head ? -1 : 1)),
  );
}

export async function countDelayed(table: Table, target?: DelayTarget): Promise<number> {
  let [count, after]: [number, string | undefined] = [0, ''];
  while (after !== undefined) {
    const page = await nextPage(table, { target, startAfter: after, limit: PAGE });
    count += (await withLiveTargets(table, page.messages)).length;
    after = page.end;
  }
  return (await liveBulks(table, target)).reduce(
    (sum, { pending }) => sum + countOf(pending),
    count,
  );
}

interface Page {
  readonly messages: readonly DelayedMessage[];
  /** The page is complete through this id. Undefined on the last page. */
  readonly end: string | undefined;
}

interface PageQuery extends Omit<DelayedQuery, 'target'> {
  readonly target: DelayTarget | undefined;
}

/** Merges the shards up to the highest id that all of them have reached. */
async function nextPage(table: Table, { target, ...range }: PageQuery): Promise<Page> {
  const shards = target === undefined ? SHARDS : [timerShard(target.id)];
  const parts = await Promise.all(shards.map((shard) => readShard(table, shard, range)));
  const ends = parts.flatMap(({ end }) => end ?? []).sort();
  const [end] = ends;
  const messages = parts
    .flatMap((part) => part.messages)
    .filter(({ id }) => end === undefined || id <= end)
    .filter((message) => target === undefined || message.target.id === target.id)
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  return { messages, end };
}

async function readShard(
  table: Table,
  shard: number,
  { startAfter, before = BEYOND_IDS, limit }: Omit<DelayedQuery, 'target'>,
): Promise<Page> {
  const items: Item[] = [];
  let page: string | undefined;
  do {
    const found: QueryPage = await table.query({
      k: timerPartition(shard),
      from: startAfter > FIRST_ID ? startAfter : FIRST_ID,
      to: before,
      // One extra, because the range includes `startAfter`.
      limit: limit + 1 - items.length,
      ...(page !== undefined && { page }),
    });
    items.push(...found.items);
    page = found.next;
  } while (page !== undefined && items.length <= limit);
  const all = items.filter((item) => !pointedBulk(item)).map((item) => decodeTimer(item).message);
  const last = page === undefined ? undefined : items.at(-1);
  return { messages: all.filter(({ id }) => id > startAfter), end: last && textOf(last, 's') };
}

async function withLiveTargets<Message extends { readonly target: DelayTarget }>(
  table: Table,
  messages: readonly Message[],
): Promise<readonly Message[]> {
  const living = await liveTargets(
    table,
    messages.map(({ target }) => target),
  );
  return messages.filter(({ target }) => living.has(target.id));
}

/** Reads registry and exchange items, which are smaller than tails. */
export async function liveTargets(
  table: Table,
  targets: readonly DelayTarget[],
): Promise<ReadonlySet<string>> {
  const distinct = [...new Map(targets.map((target) => [target.id, target])).values()];
  const keys = new Map<string, ItemKey>();
  for (const target of distinct) {
    const key = destinationKey(target);
    keys.set(`${key.k} ${key.s}`, key);
  }
  const items = await getAllConfirmed(table, [...keys.values()]);
  return new Set(items.map((item) => hexOf(item, 'i')));
}
