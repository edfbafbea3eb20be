/**
 * The side item holds publishers evicted from the tail (PROTOCOL R9): p entries, v version. Entries
 * are copied here first, and the tail then records the version. A commit by a publisher that is not
 * in the tail must have read at least that version.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { PUBLISHERS_PER_STREAM_MAX } from '../../../core/log/limits.ts';
import type { AwsContext } from '../aws-context.ts';
import {
  hexValue,
  mapOf,
  mapValue,
  numberOf,
  numberValue,
  textValue,
} from '../shared/attribute.ts';
import type { Item, Table, UpdateRequest } from '../shared/table.ts';
import { sideKey, tailKey } from '../shared/table-key.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { decodePublishers, TAIL, type Tail } from '../streams/tail-item.ts';
import { isReleasePublisher, type PublisherEntry } from './publisher-entry.ts';

export interface Side {
  /** Zero before the first eviction. */
  readonly version: number;
  readonly entries: ReadonlyMap<string, PublisherEntry>;
}

export const NO_SIDE: Side = { version: 0, entries: new Map() };

/** Each entry adds 40 bytes to every commit. */
const IN_TAIL_MAX = 32;
const KEPT_IN_TAIL = 16;
/** With hundreds of active publishers, a larger eviction would nearly always conflict. */
const EVICTED_MAX = 64;

export async function loadSide(table: Table, id: StreamId): Promise<Side> {
  const item = await table.get(sideKey(id));
  if (item === undefined) return NO_SIDE;
  return { version: numberOf(item, 'v'), entries: decodePublishers(mapOf(item, 'p')) };
}

export function hasManyPublishers({ publishers }: Tail, factor = 1): boolean {
  return publishers.size >= factor * IN_TAIL_MAX;
}

/** Reads the side item before the tail. An entry that changes later fails the final update. */
export async function evictPublishers(
  { table, streams }: AwsContext,
  { name, tail: { streamId } }: CachedStream,
): Promise<void> {
  // The order of these reads is defensive: an entry that a concurrent eviction moved no longer matches its copy.
  const side = await loadSide(table, streamId);
  const stream = await streams.load(name);
  if (stream?.tail.streamId !== streamId || !hasManyPublishers(stream.tail)) return;

  const { publishers } = stream.tail;
  // Evict the oldest first, so that side entries stay older than tail entries.
  const leaving = new Map([...publishersToEvict(publishers, KEPT_IN_TAIL)].slice(-EVICTED_MAX));
  const version = side.version + 1;
  const kept = mergePublishers(leaving, side.entries);
  const isWritten = await table.put(
    {
      item: sideItem(streamId, version, kept),
      ...(side.version === 0
        ? { condition: 'attribute_not_exists(#k)', lateEffect: 'orphan' }
        : { condition: '#v = :read', values: { ':read': numberValue(side.version) } }),
    },
    'once',
  );
  if (isWritten.kind === 'conflict') return;
  const left = await table.update(leave(stream, version, leaving), 'versioned');
  if (left.item !== undefined) await streams.adopt(name, left.item);
}

function sideItem(id: StreamId, version: number, entries: Side['entries']): Item {
  const { k, s } = sideKey(id);
  const stored = [...entries].map(([key, entry]) => [key, entry.stored] as const);
  return {
    k: textValue(k),
    s: textValue(s),
    v: numberValue(version),
    p: mapValue(Object.fromEntries(stored)),
  };
}

/** Conditional on every entry still matching its copy. */
function leave(
  { name, tail }: CachedStream,
  version: number,
  leaving: Side['entries'],
): UpdateRequest {
  const entries = [...leaving];
  const paths = entries.map((_, index) => `${TAIL.publishers}.#q${index}`);
  return {
    key: tailKey(name),
    update: `SET ${TAIL.sideVersion} = :version REMOVE ${paths.join(', ')}`,
    condition: [
      // Defensive: an entry has an offset and an id, so it differs between incarnations.
      `${TAIL.streamId} = :id`,
      // Defensive: evictions take the oldest entries, so a later one includes those of an earlier one.
      `${TAIL.sideVersion} < :version`,
      ...paths.map((path, index) => `${path} = :entry${index}`),
    ].join(' AND '),
    names: Object.fromEntries(entries.map(([key], index) => [`#q${index}`, key])),
    values: {
      ':id': hexValue(tail.streamId),
      ':version': numberValue(version),
      ...Object.fromEntries(entries.map(([, { stored }], index) => [`:entry${index}`, stored])),
    },
  };
}

type Entries = ReadonlyMap<string, PublisherEntry>;

/**
 * Merges the publishers of the tail and the side item, dropping the least recently active beyond the limit (SPEC D9).
 * The entry with the later offset wins. Comparing ids would be wrong for a publisher that was dropped and has started
 * over.
 */
export function mergePublishers(tail: Entries, side: Entries): Entries {
  const all = new Map(side);
  for (const [key, entry] of tail) {
    const other = all.get(key);
    if (other === undefined || other.offset <= entry.offset) all.set(key, entry);
  }
  // Tail entries always count, because commit conditions see them.
  const countMax = Math.max(PUBLISHERS_PER_STREAM_MAX, tail.size);
  return all.size <= countMax ? all : new Map(latestFirst(all).slice(0, countMax));
}

/** All but the `staying` most recent publishers. */
function publishersToEvict(tail: Entries, staying: number): Entries {
  return new Map(
    latestFirst(tail)
      .slice(staying)
      .filter(([key]) => !isReleasePublisher(key)),
  );
}

/**
 * Release publishers sort first: dropping one would let an open plan deliver twice (PROTOCOL R12).
 */
function latestFirst(entries: Entries): [string, PublisherEntry][] {
  return [...entries].sort(
    ([one, a], [other, b]) =>
      Number(isReleasePublisher(other)) - Number(isReleasePublisher(one)) ||
      b.record.latest.end - a.record.latest.end ||
      b.offset - a.offset,
  );
}
