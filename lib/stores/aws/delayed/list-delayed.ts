/**
 * Finds, lists and counts delayed messages. Those with a deleted target stay for a while, so each
 * page checks its targets and hides them.
 */
import { type DelayedId, haveSameDueTime } from '../../../core/delayed/delayed-id.ts';
import type { DelayedMessage, DelayTarget } from '../../../core/delayed/delayed-message.ts';
import { common, countOf, takeLowest, without } from '../../../core/groups/offset-runs.ts';
import type { DelayedQuery } from '../../../ports/timers.ts';
import { destinationKey } from '../exchanges/bind-exchange.ts';
import { hexOf, textOf } from '../shared/attribute.ts';
import type { Item, ItemKey, QueryPage, Table } from '../shared/table.ts';
import { TIMER_SHARDS, timerKey, timerPartition, timerShard } from '../shared/table-key.ts';
import { getAllConfirmed } from '../shared/transaction-visibility.ts';
import type { BulkSource } from './bulk-index.ts';
import {
  ALL_BULKS,
  type Bulk,
  bulkBatches,
  decodeBulk,
  decodeEntry,
  type IndexedBulk,
  listBulks,
  pointedBulks,
  type ShardEntry,
  timersOf,
  withIndexes,
} from './bulk-item.ts';
import type { StoredTimer } from './timer-item.ts';

export const SHARDS: readonly number[] = Array.from({ length: TIMER_SHARDS }, (_, shard) => shard);
/** This range covers every message id and excludes the shard's own item. */
export const FIRST_ID = '0';
export const BEYOND_IDS = 'g';

/** Bounds memory while counting, and while passing the messages of other targets. */
const PAGE = 1_000;

export async function findTimer(
  source: BulkSource,
  id: DelayedId,
): Promise<StoredTimer | undefined> {
  const single = await findSingle(source.table, id);
  if (single !== undefined) return single;
  const bulk = await findBulk(source, id);
  return bulk && timersOf(bulk, bulk.index.only(id))[0];
}

/** The id does not identify the shard, so all shards are read. */
export async function findSingle(table: Table, id: DelayedId): Promise<StoredTimer | undefined> {
  const keys = SHARDS.map((shard) => timerKey(shard, id));
  const item = (await table.getMany(keys))[0] ?? (await table.transactGet(keys))[0];
  return item && decodeEntry(item).timer;
}

/** The bulk in which the message is pending. */
export async function findBulk(
  source: BulkSource,
  id: DelayedId,
): Promise<IndexedBulk | undefined> {
  const bulks = await withIndexes(source, await listBulks(source.table, { from: id, to: id }));
  return bulks.find(({ index, pending }) => common(pending, index.only(id)).length > 0);
}

export async function hasTarget(
  table: Table,
  { target }: Pick<DelayedMessage, 'target'>,
): Promise<boolean> {
  return (await liveTargets(table, [target])).has(target.id);
}

/** In release order. */
export async function listDelayed(
  table: Table,
  query: DelayedQuery,
): Promise<readonly DelayedMessage[]> {
  const { target, startAfter, before = BEYOND_IDS, limit } = query;
  const { found, pointed } = await scanShards(table, query);
  const others = await withLiveTargets(table, ofTarget(await unscannedBulks(table, query), target));
  const bulks = [...new Map([...pointed, ...others].map((bulk) => [bulk.key, bulk])).values()]
    .filter(({ last }) => last > startAfter)
    .sort((a, b) => (a.head < b.head ? -1 : 1));
  const end = (): string => found[limit - 1]?.id ?? before;
  // The first bulk often fills the page.
  for (const batch of [bulks.slice(0, 1), ...bulkBatches(bulks.slice(1))]) {
    const needed = batch.filter(({ head }) => head < end());
    for (const bulk of await withIndexes({ table }, needed)) {
      const inRange = without(bulk.index.before(end()), bulk.index.through(startAfter));
      const timers = timersOf(bulk, takeLowest(common(bulk.pending, inRange), limit));
      found.push(...timers.map(({ message }) => message));
      found.sort((a, b) => (a.id < b.id ? -1 : 1)).splice(limit);
    }
  }
  return found.slice(0, limit);
}

/** Reads until the single messages and the pointers can fill the page. Each pointer stands for at least one message. */
async function scanShards(
  table: Table,
  { target, startAfter, before, limit }: DelayedQuery,
): Promise<{ readonly found: DelayedMessage[]; readonly pointed: readonly Bulk[] }> {
  const found: DelayedMessage[] = [];
  const pointed: Bulk[] = [];
  let counted = 0;
  let after: string | undefined = startAfter;
  // Only other targets leave a page short, so the next one is larger.
  for (let size = limit; after !== undefined && counted < limit; size = Math.min(4 * size, PAGE)) {
    const { entries, end }: Page = await nextPage(table, {
      target,
      startAfter: after,
      before,
      limit: size,
    });
    const bulks = ofTarget(await pointedBulks(table, entries), target);
    found.push(...(await withLiveTargets(table, messagesOf(entries))));
    pointed.push(...(await withLiveTargets(table, bulks)));
    // A pointer may have moved past the page since it was read.
    const scanned = pointed.filter(({ head }) => head <= (end ?? head)).map(({ key }) => key);
    counted = found.length + new Set(scanned).size;
    after = end;
  }
  return { found, pointed };
}

/** Includes the bulks that reach into the page from a pointer before it. */
async function unscannedBulks(
  table: Table,
  { startAfter, before }: DelayedQuery,
): Promise<readonly Bulk[]> {
  if (before !== undefined && haveSameDueTime(startAfter, before))
    return await listBulks(table, { from: startAfter, to: before });
  if (startAfter !== '') return await listBulks(table);
  // The first page is polled, and can miss only a pointer in mid-move (PROTOCOL R20), so this read is bounded.
  return (await table.query({ ...ALL_BULKS, limit: PAGE })).items.map(decodeBulk);
}

function ofTarget(bulks: readonly Bulk[], target: DelayTarget | undefined): readonly Bulk[] {
  return bulks.filter((bulk) => target === undefined || bulk.target.id === target.id);
}

function messagesOf(entries: readonly ShardEntry[]): readonly DelayedMessage[] {
  return entries.flatMap(({ timer }) => timer?.message ?? []);
}

export async function countDelayed(table: Table, target?: DelayTarget): Promise<number> {
  let [count, after]: [number, string | undefined] = [0, ''];
  while (after !== undefined) {
    const page = await nextPage(table, { target, startAfter: after, limit: PAGE });
    count += (await withLiveTargets(table, messagesOf(page.entries))).length;
    after = page.end;
  }
  const bulks = await withLiveTargets(table, ofTarget(await listBulks(table), target));
  return bulks.reduce((sum, { pending }) => sum + countOf(pending), count);
}

interface Page {
  readonly entries: readonly ShardEntry[];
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
  const entries = parts
    .flatMap((part) => part.entries)
    .filter(({ id }) => end === undefined || id <= end)
    .filter(
      ({ targetId }) => target === undefined || targetId === undefined || targetId === target.id,
    )
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  return { entries, end };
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
  const all = items.map(decodeEntry);
  const last = page === undefined ? undefined : items.at(-1);
  return { entries: all.filter(({ id }) => id > startAfter), end: last && textOf(last, 's') };
}

export async function withLiveTargets<Message extends { readonly target: DelayTarget }>(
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
