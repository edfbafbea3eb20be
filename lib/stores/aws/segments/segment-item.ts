/**
 * A sealed segment's item (PROTOCOL R3, R4): e end, y logical bytes, c stream bytes through its
 * end, a and z first and last timestamp, o packed pieces, p time packing completed. Only o and p
 * are written later.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { decodePieceRef, encodePieceRef, type PieceRef } from '../../format/segments/piece-ref.ts';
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
import type { Attribute, Item, ItemKey } from '../shared/table.ts';
import { offsetSortKey, segmentPartition } from '../shared/table-key.ts';

/** The totals of a segment's refs. */
export interface SegmentSpan {
  /** [first, end) */
  readonly first: number;
  readonly end: number;
  readonly bytes: number;
  readonly firstTimeMs: number;
  readonly lastTimeMs: number;
}

/** Missing attributes decode as undefined, which prevents dropping the segment (SPEC T7). */
export interface SealedSegment {
  /** [first, end) */
  readonly first: number;
  readonly end: number;
  readonly bytes: number | undefined;
  readonly bytesThrough: number | undefined;
  readonly firstTimeMs: number | undefined;
  readonly lastTimeMs: number | undefined;
  readonly pieces: readonly PlacedPiece[];
  /** Set once the whole segment is packed. */
  readonly packedMs?: number;
}

export interface PlacedPiece extends PieceRef {
  /** Covers offsets [base, end). */
  readonly base: number;
  readonly end: number;
}

export function segmentKey(streamId: StreamId, first: number): ItemKey {
  return { k: segmentPartition(streamId), s: offsetSortKey(first) };
}

export function encodeSegment(
  streamId: StreamId,
  segment: SegmentSpan & { readonly bytesThrough: number },
): Item {
  const { k, s } = segmentKey(streamId, segment.first);
  return {
    k: textValue(k),
    s: textValue(s),
    e: numberValue(segment.end),
    y: numberValue(segment.bytes),
    c: numberValue(segment.bytesThrough),
    a: numberValue(segment.firstTimeMs),
    z: numberValue(segment.lastTimeMs),
    o: listValue(),
  };
}

export function pieceValue(piece: PieceRef): Attribute {
  return bytesValue(encodePieceRef(piece));
}

export function decodeSegment(item: Item): SealedSegment {
  const first = Number(textOf(item, 's'));
  return {
    first,
    end: numberOf(item, 'e'),
    bytes: numberUnlessAbsent(item, 'y'),
    bytesThrough: numberUnlessAbsent(item, 'c'),
    firstTimeMs: numberUnlessAbsent(item, 'a'),
    lastTimeMs: numberUnlessAbsent(item, 'z'),
    pieces: placePieces(item, first),
    ...(item['p'] !== undefined && { packedMs: numberOf(item, 'p') }),
  };
}

function numberUnlessAbsent(item: Item, name: string): number | undefined {
  return item[name] === undefined ? undefined : numberOf(item, name);
}

function placePieces(item: Item, first: number): readonly PlacedPiece[] {
  const label = () => `segment ${textOf(item, 'k')} ${textOf(item, 's')}`;
  let base = first;
  return listOf(item, 'o').map((encoded) => {
    const piece = decodePieceRef(asBytes(encoded, label), label());
    const placed = { ...piece, base, end: base + piece.count };
    base = placed.end;
    return placed;
  });
}

export function packedEnd({ first, pieces }: SealedSegment): number {
  return pieces.at(-1)?.end ?? first;
}
