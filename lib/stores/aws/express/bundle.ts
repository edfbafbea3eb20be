/** Builds the S3 objects that replace express items (PROTOCOL R26). A bundle is an ordinary chunk object. */
import { assert } from '../../../core/assert.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import {
  decodeChunkObject,
  encodeChunkObject,
  type ObjectPart,
} from '../../format/chunk-object.ts';
import { chunkObjectName } from '../../format/object-key.ts';
import { type Ulid, ulidTimeMs } from '../../format/ulid.ts';
import { bytesOf, textOf } from '../shared/attribute.ts';
import type { Objects } from '../shared/objects.ts';
import type { Item, Table } from '../shared/table.ts';
import { expressKey } from '../shared/table-key.ts';
import { getAll } from '../shared/table-reads.ts';
import type { Bundle } from '../streams/placed-refs.ts';

/** The ids of one window share a flush task. */
const WINDOW_MS = 60_000;
/** The same where commits are too few to pay for a flush every minute. */
export const QUIET_WINDOW_MS: number = 10 * WINDOW_MS;
/** A commit that is still in flight this long after its window must write its chunk again. */
export const FLUSH_LAG_MS = 30_000;
/** Concurrent uploads. They also pace the deletes that follow them. */
export const BUNDLES_PER_BATCH = 32;
/** From this many items of a partition on, a query costs less than reading each. */
export const QUERIED_ITEMS_MIN = 4;

/** Which of the two windows a commit uses. */
export type FlushPace = 'busy' | 'quiet';

export interface Stores {
  readonly table: Table;
  readonly objects: Objects;
}

export function flushDueMs(ulid: Ulid): number {
  return (Math.floor(ulidTimeMs(ulid) / WINDOW_MS) + 1) * WINDOW_MS + FLUSH_LAG_MS;
}

/** Each stream's windows start at a minute of its own, or all flushes would be due together. */
export function quietFlushDueMs(streamId: StreamId, ulid: Ulid): number {
  const phaseMs = (Number.parseInt(streamId.slice(-5, -1), 16) * WINDOW_MS) % QUIET_WINDOW_MS;
  const window = Math.floor((ulidTimeMs(ulid) - phaseMs) / QUIET_WINDOW_MS);
  return (window + 1) * QUIET_WINDOW_MS + phaseMs + FLUSH_LAG_MS;
}

/** A reader's guess for one of the bundle's ids. A flush ends a bundle, so one that spans over a minute is a quiet one. */
export function likelyFlushMs(streamId: StreamId, { ulids }: Bundle, ulid: Ulid): number {
  const first = ulids[0] ?? ulid;
  const spanMs = ulidTimeMs(ulids.at(-1) ?? ulid) - ulidTimeMs(first);
  return spanMs > WINDOW_MS ? quietFlushDueMs(streamId, first) : flushDueMs(ulid);
}

/** The last id and the count determine the content, even if a restored table groups the refs differently. */
export function bundleName(streamId: StreamId, { ulids, base, end }: Bundle): string {
  const ulid = ulids.at(-1);
  assert(ulid !== undefined, 'a bundle without refs');
  return chunkObjectName({ streamId, ulid, bundled: end - base });
}

export async function hasBundle(
  { objects }: Stores,
  streamId: StreamId,
  bundle: Bundle,
): Promise<boolean> {
  return (await objects.getRange(bundleName(streamId, bundle), { start: 0, end: 1 })) !== undefined;
}

/** The items that the bundles still have, by sort key. A range costs a unit for 4 KiB instead of one for each item. */
export async function loadBundled(
  table: Table,
  streamId: StreamId,
  bundles: readonly Bundle[],
): Promise<ReadonlyMap<string, Item>> {
  const keys = bundles.flatMap(({ ulids }) => ulids.map((ulid) => expressKey(streamId, ulid)));
  const pages = await Promise.all(
    [...Map.groupBy(keys, ({ k }) => k)].map(async ([k, some]) => {
      const ids = some.map(({ s }) => s).sort();
      const [from, to] = [ids[0], ids.at(-1)];
      if (!from || !to || ids.length < QUERIED_ITEMS_MIN) return [];
      return (await table.query({ k, from, to, limit: 2 * ids.length })).items;
    }),
  );
  const items = new Map(pages.flat().map((item) => [textOf(item, 's'), item]));
  // Other items in a range can displace these.
  const unread = keys.filter(({ s }) => !items.has(s));
  for (const item of await getAll(table, unread)) items.set(textOf(item, 's'), item);
  return items;
}

/** Idempotent. Returns false if an item is missing and no other process has written the bundle. */
export async function putBundle(
  stores: Stores,
  streamId: StreamId,
  { known, ...bundle }: Bundle & { readonly known?: ReadonlyMap<string, Item> },
): Promise<boolean> {
  const keys = bundle.ulids.map((ulid) => expressKey(streamId, ulid));
  const items = known
    ? keys.flatMap<Item>(({ s }) => known.get(s) ?? [])
    : await getAll(stores.table, keys);
  if (items.length < keys.length) return await hasBundle(stores, streamId, bundle);
  const byId = new Map(items.map((item) => [textOf(item, 's'), item]));
  const parts = keys.flatMap(({ k, s }) =>
    decodeChunkObject(bytesOf(byId.get(s) ?? {}, 'b'), `item ${k} ${s}`),
  );
  await stores.objects.put(bundleName(streamId, bundle), encodeBundle(parts));
  return true;
}

export function encodeBundle(parts: readonly ObjectPart[]): Uint8Array {
  let timeMs = 0;
  const ascending = parts.map((part) => {
    // The format needs ascending times. Readers apply the same maximum (SPEC O18).
    timeMs = Math.max(timeMs, part.timeMs);
    return { ...part, timeMs };
  });
  return encodeChunkObject(ascending);
}
