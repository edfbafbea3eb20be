/**
 * Loads the deduplication state for planning (PROTOCOL R17): the tail's ring and, if that is
 * incomplete, the items of the appended values. The commit fails its condition if any value is
 * recorded after this read.
 */
import {
  type Deduplication,
  SMALL_CACHE_MAX,
  type ValueCache,
} from '../../core/log/deduplication.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import { messageValues } from '../../format/chunk-content.ts';
import type { Append } from '../../ports/log-store.ts';
import type { AwsContext } from '../aws-context.ts';
import { valueKey } from '../shared/table-key.ts';
import { getAll } from '../shared/table-reads.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { decodeValue, type StoredValue } from './value-item.ts';
import { findInRing, hasBlanks, valueHash } from './value-ring.ts';

/** Keyed by sort key. */
export type ValueItems = ReadonlyMap<string, StoredValue>;

const NO_ITEMS: ValueItems = new Map();

/** Appends beyond this many values wait for the next commit. */
const VALUES_READ_MAX = 1_000;

export interface LoadedValues {
  /** The prefix that fits in one commit, at least one append. */
  readonly appends: readonly Append[];
  readonly items: ValueItems;
}

export function isLarge({ cache_size }: Deduplication): boolean {
  return cache_size > SMALL_CACHE_MAX;
}

export async function loadValues(
  context: AwsContext,
  { tail, settings }: CachedStream,
  appends: readonly Append[],
): Promise<LoadedValues> {
  const { deduplication } = effectiveSettings(settings);
  if (deduplication === null) return { appends, items: NO_ITEMS };
  const { cache_size: size, header } = deduplication;
  const isInRing = !(isLarge(deduplication) || hasBlanks(tail.ring, tail.valuesRecorded, size));
  if (isInRing) return { appends, items: NO_ITEMS };

  const carried = carriedKeys(appends, header);
  const keys = [...carried.keys].map((key) => valueKey(tail.streamId, key));
  // With a large cache, the conditional put of each value catches a stale read. A commit to the ring has no such put.
  const found = await getAll(
    context.table,
    keys,
    isLarge(deduplication) ? 'getMany' : 'transactGet',
  );
  const items = new Map(found.map(decodeValue).map((item) => [item.key, item]));
  return { appends: appends.slice(0, carried.appends), items };
}

function carriedKeys(appends: readonly Append[], header: string) {
  const keys = new Set<string>();
  let count = 0;
  for (const { batch } of appends) {
    const values = messageValues(batch, header);
    const own = values.kind === 'ok' ? values.messages : [];
    if (count > 0 && keys.size + own.length > VALUES_READ_MAX) break;
    for (const { value } of own) keys.add(valueHash(value).key);
    count++;
  }
  return { keys, appends: count };
}

export function valueCache({ tail }: CachedStream, items: ValueItems): ValueCache {
  return {
    count: tail.valuesRecorded,
    find(value) {
      const hash = valueHash(value);
      const inRing = findInRing(tail.ring, hash);
      const item = items.get(hash.key);
      if (inRing === undefined || item === undefined) return inRing ?? item;
      return inRing.number > item.number ? inRing : item;
    },
  };
}
