/**
 * Lists a stream's segments. Sealed ones have items; later ones are derived from the refs in the
 * index and the tail.
 */
import { offset, type StreamId } from '../../../core/log/ids.ts';
import type { SegmentEntry } from '../../../ports/log-store.ts';
import { segmentObjectName } from '../../format/object-key.ts';
import { numberOf } from '../shared/attribute.ts';
import type { Table } from '../shared/table.ts';
import { controlKey, offsetSortKey, segmentPartition } from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { loadAnchor, type TableContext } from '../shared/transaction-visibility.ts';
import { isRetained, type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import { contiguousRefs } from '../streams/stream-index.ts';
import type { Tail } from '../streams/tail-item.ts';
import { withRef } from './seal-segments.ts';
import { decodeSegment, type SealedSegment, type SegmentSpan } from './segment-item.ts';

/** Thirty items of about 130 bytes fit in one read unit. */
const ITEMS_PER_PAGE = 30;
/** Pages grow with the number of items that the caller has taken. */
const ITEMS_PER_PAGE_MAX = 1_000;

/** The sealed segment that contains the offset. */
export async function segmentHolding(
  table: Table,
  streamId: StreamId,
  at: number,
): Promise<SealedSegment | undefined> {
  const { items } = await table.query({
    k: segmentPartition(streamId),
    to: offsetSortKey(at),
    descending: true,
    limit: 1,
  });
  return items.map(decodeSegment).find(({ end }) => end > at);
}

/** Lazily yields the segments that end above `from`. */
export async function* sealedSegments(
  table: Table,
  streamId: StreamId,
  from: number,
): AsyncGenerator<SealedSegment> {
  let holding = await segmentHolding(table, streamId, from);
  if (holding !== undefined) yield holding;
  for await (const segment of sealedFrom(table, streamId, holding?.end ?? from)) {
    // The segment containing `from` may have been sealed between the two queries.
    if (holding === undefined && segment.first > from) {
      holding = await segmentHolding(table, streamId, from);
      if (holding !== undefined) yield holding;
    }
    holding ??= segment;
    yield segment;
  }
}

/** Lazily yields the segments that start at or above `from`. */
export async function* sealedFrom(
  table: Table,
  streamId: StreamId,
  from: number,
): AsyncGenerator<SealedSegment> {
  const range = { k: segmentPartition(streamId), from: offsetSortKey(from) };
  let taken = 0;
  const pageSize = (): number => Math.min(Math.max(taken, ITEMS_PER_PAGE), ITEMS_PER_PAGE_MAX);
  for await (const item of queryAll(table, range, pageSize)) {
    taken++;
    yield decodeSegment(item);
  }
}

/** Yields the segments with messages at or above `from`, which must be retained. */
export async function* retainedSegments(
  context: TableContext,
  tail: Tail,
  from: number,
): AsyncGenerator<SegmentEntry> {
  if (tail.first === tail.next) return;
  const { table } = context;
  // Read the control item first, so that the query finds any segment sealed in between.
  const control = await loadAnchor(context, controlKey(tail.streamId));
  let sealed: Sealed = {
    end: control === undefined ? 0 : numberOf(control, 'se'),
    bytesThrough: control === undefined ? 0 : numberOf(control, 'sy'),
  };
  for await (const segment of sealedSegments(table, tail.streamId, from)) {
    // This segment opened after the tail was read.
    if (segment.first >= tail.next) return;
    yield entryOfSealed(tail, segment);
    sealed = segment;
  }
  for (const entry of await unsealedSegments(table, tail, sealed)) {
    if (entry.end > from) yield entry;
  }
}

type Sealed = Pick<SealedSegment, 'end' | 'bytesThrough'>;

function entryOfSealed(tail: Tail, segment: SealedSegment): SegmentEntry {
  const { streamId } = tail;
  const { packedMs, bytes: logicalBytes, bytesThrough, lastTimeMs } = segment;
  const pieces = segment.pieces.filter((piece) => isRetained(piece, tail));
  return {
    first: offset(segment.first),
    end: offset(segment.end),
    ...(logicalBytes !== undefined && { bytes: logicalBytes }),
    ...(bytesThrough !== undefined && { bytesThrough }),
    ...(lastTimeMs !== undefined && { lastTimeMs }),
    state: packedMs === undefined ? 'sealed' : 'packed',
    objects: pieces.map(({ base, end: pieceEnd, ulid, bytes }) => ({
      start: offset(base),
      end: offset(pieceEnd),
      name: segmentObjectName({ streamId, first: base, end: pieceEnd, ulid }),
      bytes,
    })),
  };
}

async function unsealedSegments(
  table: Table,
  tail: Tail,
  sealed: Sealed,
): Promise<readonly SegmentEntry[]> {
  const spans: SegmentSpan[] = [];
  const add = (ref: PlacedRef) => {
    const last = ref.opensSegment ? undefined : spans.pop();
    spans.push(withRef(last, ref));
  };
  const range = { from: sealed.end, end: tail.base };
  for await (const ref of contiguousRefs(table, tail.streamId, range)) add(ref);
  for (const ref of placeRefs(tail, tail.refs)) if (ref.base >= sealed.end) add(ref);
  let { bytesThrough } = sealed;
  return spans.map(({ first, end, bytes, lastTimeMs }, index) => {
    if (bytesThrough !== undefined) bytesThrough += bytes;
    const state = index === spans.length - 1 ? 'active' : 'sealed';
    const range = { first: offset(first), end: offset(end) };
    const through = bytesThrough === undefined ? {} : { bytesThrough };
    return { ...range, bytes, ...through, lastTimeMs, state, objects: [] };
  });
}
