/**
 * A stream's index. Each immutable item holds up to 32 refs spilled from the tail, keyed by first
 * offset, and the highest earlier timestamp. Items are only appended (PROTOCOL R2); those below the
 * retained range may be gone.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { decodeTailRef, encodeTailRef, type TailRef } from '../../format/tail-ref.ts';
import {
  asBytes,
  bytesValue,
  listOf,
  listValue,
  numberOf,
  numberValue,
  textOf,
  textValue,
} from '../shared/attribute.ts';
import type { Item, QueryRequest, Table } from '../shared/table.ts';
import { indexPartition, offsetSortKey } from '../shared/table-key.ts';
import { queryAll, queryPages } from '../shared/table-reads.ts';
import { type PlacedRef, placeRefs, type RefsStart, withBundles } from './placed-refs.ts';

export interface IndexItem extends RefsStart {
  readonly refs: readonly TailRef[];
}

export interface IndexRange {
  readonly from: number;
  readonly end: number;
  /** The query page size. */
  readonly pageSize?: number;
}

export function encodeIndexItem(streamId: StreamId, { base, timeBelowMs, refs }: IndexItem): Item {
  return {
    k: textValue(indexPartition(streamId)),
    s: textValue(offsetSortKey(base)),
    a: numberValue(timeBelowMs),
    r: listValue(...refs.map((ref) => bytesValue(encodeTailRef(ref)))),
  };
}

export function decodeIndexItem(item: Item): IndexItem {
  const label = () => `index item ${textOf(item, 'k')} ${textOf(item, 's')}`;
  return {
    base: Number(textOf(item, 's')),
    timeBelowMs: numberOf(item, 'a'),
    refs: listOf(item, 'r').map((ref) => decodeTailRef(asBytes(ref, label), label())),
  };
}

/** The refs of the last item that starts at or before the offset. They may not contain it. */
export async function refsBefore(
  table: Table,
  streamId: StreamId,
  offset: number,
): Promise<readonly PlacedRef[]> {
  const { items } = await table.query({
    k: indexPartition(streamId),
    to: offsetSortKey(offset),
    descending: true,
    limit: 1,
  });
  return items.flatMap(placedRefs);
}

/** The refs of the first item that begins at or above `from`. */
export async function firstRefs(
  table: Table,
  streamId: StreamId,
  from: number,
): Promise<readonly PlacedRef[]> {
  const { items } = await table.query({
    k: indexPartition(streamId),
    from: offsetSortKey(from),
    limit: 1,
  });
  return items.flatMap(placedRefs);
}

/** The refs of each of the first items that start in [from, end). */
export async function indexPage(
  table: Table,
  streamId: StreamId,
  range: IndexRange,
): Promise<readonly (readonly PlacedRef[])[]> {
  for await (const items of queryPages(table, indexQuery(streamId, range)))
    if (items.length > 0) return items.map(placedRefs);
  return [];
}

/** The refs of all items that start in [from, end). */
export async function* indexRefs(
  table: Table,
  streamId: StreamId,
  range: IndexRange,
): AsyncGenerator<PlacedRef> {
  if (range.from >= range.end) return;
  for await (const item of queryAll(table, indexQuery(streamId, range))) yield* placedRefs(item);
}

function indexQuery(streamId: StreamId, { from, end, pageSize }: IndexRange): QueryRequest {
  return {
    k: indexPartition(streamId),
    from: offsetSortKey(from),
    to: offsetSortKey(end - 1),
    ...(pageSize !== undefined && { limit: pageSize }),
  };
}

/** Contiguous refs that start in [from, end), even if `from` is inside an item. */
export async function* refsOfRange(
  table: Table,
  streamId: StreamId,
  range: IndexRange,
): AsyncGenerator<PlacedRef> {
  const { from, end } = range;
  let expected = from;
  for (const ref of await refsBefore(table, streamId, from)) {
    if (ref.base < from || ref.base >= end) continue;
    if (ref.base !== expected) return;
    yield ref;
    expected = ref.end;
  }
  yield* contiguousRefs(table, streamId, { ...range, from: expected });
}

/** Like {@link indexRefs}, but stops at the first gap. */
export async function* contiguousRefs(
  table: Table,
  streamId: StreamId,
  range: IndexRange,
): AsyncGenerator<PlacedRef> {
  let expected = range.from;
  for await (const ref of indexRefs(table, streamId, range)) {
    if (ref.base !== expected) return;
    yield ref;
    expected = ref.end;
  }
}

export function placedRefs(item: Item): readonly PlacedRef[] {
  const index = decodeIndexItem(item);
  return withBundles(placeRefs(index, index.refs));
}
