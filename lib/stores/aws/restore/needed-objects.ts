/**
 * Walks the objects without which a table would lose messages. Drafts, key indexes and derived bundles only repeat
 * other objects, so they are left out. So is whatever a damaged record refers to.
 */
import { type StreamId, streamId } from '../../../core/log/ids.ts';
import { ignoreCorrupt, noneIfCorrupt } from '../../../ports/store-error.ts';
import { chunkObjectName, delayedObjectName, segmentObjectName } from '../../format/object-key.ts';
import { isSkipped, type OffsetRange } from '../../format/segments/segment-damage.ts';
import { ALL_BULKS, bulkObjectName, decodeBulk, decodeEntry } from '../delayed/bulk-item.ts';
import { BEYOND_IDS, FIRST_ID, SHARDS, withLiveTargets } from '../delayed/list-delayed.ts';
import { bundleName, type Stores } from '../express/bundle.ts';
import { loadSkipped } from '../read/skipped-ranges.ts';
import { referencedPieces } from '../segments/referenced-objects.ts';
import { PAGE_ITEMS } from '../segments/step-budget.ts';
import type { Item, Table } from '../shared/table.ts';
import { expressKey, REGISTRY, tailKey, timerPartition } from '../shared/table-key.ts';
import { getAll, queryPages } from '../shared/table-reads.ts';
import { decodeRegistryEntry } from '../streams/create-stream.ts';
import { type Bundle, type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import { indexRefs, refsBefore } from '../streams/stream-index.ts';
import { decodeTail, type Tail } from '../streams/tail-item.ts';

export interface NeededObject {
  readonly name: string;
  /** Whether the table can do without the object after all. This takes requests, so ask only if it is absent. */
  isDispensable?(): Promise<boolean>;
}

export async function* allTails(table: Table): AsyncGenerator<Tail> {
  for await (const entries of queryPages(table, { k: REGISTRY, limit: PAGE_ITEMS })) {
    const keys = decodeIntact(entries, decodeRegistryEntry).map(({ name }) => tailKey(name));
    yield* decodeIntact(await getAll(table, keys), decodeTail);
  }
}

/** In the order of their offsets: the pieces, and the chunks and bundles of the messages that no piece has. */
export async function* streamObjects(stores: Stores, tail: Tail): AsyncGenerator<NeededObject> {
  const { table, objects } = stores;
  const { streamId: id } = tail;
  let skipped: Promise<readonly OffsetRange[]> | undefined;

  function needed(name: string, { base, end }: Offsets, bundle?: Bundle): NeededObject {
    async function isDispensable(): Promise<boolean> {
      // A flush writes the bundle, provided that all of its items are still there.
      if (bundle && (await hasItems(table, id, bundle))) return true;
      skipped ??= loadSkipped(objects, id);
      return isSkipped({ first: base, end }, await skipped);
    }
    return { name, isDispensable };
  }

  async function* unpacked(offsets: Offsets): AsyncGenerator<NeededObject> {
    for await (const ref of refsWithin(table, tail, offsets)) {
      const { ulid, isExpress, bundle, end } = ref;
      if (!isExpress) yield needed(chunkObjectName({ streamId: id, ulid }), ref);
      else if (bundle && end >= Math.min(bundle.end, offsets.end))
        yield needed(bundleName(id, bundle), ref, bundle);
    }
  }

  if (tail.first === tail.next) return;
  let base: number = tail.first;
  try {
    for await (const piece of referencedPieces(table, id)) {
      if (piece.end <= base) continue;
      yield* unpacked({ base, end: piece.base });
      yield needed(segmentObjectName({ ...piece, streamId: id, first: piece.base }), piece);
      base = piece.end;
    }
    yield* unpacked({ base, end: tail.next });
  } catch (error) {
    ignoreCorrupt(error);
  }
}

async function hasItems(table: Table, id: StreamId, { ulids }: Bundle): Promise<boolean> {
  const keys = ulids.map((ulid) => expressKey(id, ulid));
  return (await getAll(table, keys)).length === keys.length;
}

type Offsets = Pick<PlacedRef, 'base' | 'end'>;

/** The refs that have any of the offsets. */
async function* refsWithin(
  table: Table,
  tail: Tail,
  { base, end }: Offsets,
): AsyncGenerator<PlacedRef> {
  if (base >= end) return;
  const overlaps = (ref: PlacedRef): boolean => ref.end > base && ref.base < end;
  if (base < tail.base) {
    const first = await refsBefore(table, tail.streamId, base);
    yield* first.filter(overlaps);
    const from = first.at(-1)?.end ?? base;
    const rest = { from, end: Math.min(end, tail.base), pageSize: PAGE_ITEMS };
    for await (const ref of indexRefs(table, tail.streamId, rest)) if (overlaps(ref)) yield ref;
  }
  yield* placeRefs(tail, tail.refs).filter(overlaps);
}

/** The names for each page of items, in no order. The bodies of a deleted target go before its messages do. */
export async function* delayedBodies(table: Table): AsyncGenerator<readonly string[]> {
  for (const shard of SHARDS) {
    const range = { k: timerPartition(shard), from: FIRST_ID, to: BEYOND_IDS };
    for await (const items of queryPages(table, range)) {
      const bodies = decodeIntact(items, decodeEntry).flatMap(({ timer }) => {
        if (timer?.body.kind !== 'object') return [];
        const { target } = timer.message;
        return { target, name: delayedObjectName(streamId(target.id), timer.body.ulid) };
      });
      yield (await withLiveTargets(table, bodies)).map(({ name }) => name);
    }
  }
  for await (const items of queryPages(table, ALL_BULKS))
    yield (await withLiveTargets(table, decodeIntact(items, decodeBulk))).map(bulkObjectName);
}

function decodeIntact<Decoded>(
  items: readonly Item[],
  decode: (item: Item) => Decoded,
): readonly Decoded[] {
  return items.flatMap((item) => {
    try {
      return [decode(item)];
    } catch (error) {
      return noneIfCorrupt(error);
    }
  });
}
