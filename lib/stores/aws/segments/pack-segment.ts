/**
 * Packs a sealed segment into pieces, each merging many chunk objects (PROTOCOL R4). Pieces are
 * bounded, so an interrupted run loses little and the next one resumes after the last piece.
 */

import type { StreamId } from '../../../core/log/ids.ts';
import { segmentObjectName } from '../../format/object-key.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext, PackingLimits } from '../aws-context.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import { bytesValue, listValue, numberValue } from '../shared/attribute.ts';
import { controlKey } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { isRetained } from '../streams/placed-refs.ts';
import { refsBefore } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { buildPiece, PIECE_MESSAGES_MAX, planRefs, sizeOf } from './build-piece.ts';
import { loadDrafts } from './draft-list.ts';
import { scheduleKeyIndex } from './key-index-list.ts';
import {
  type PlacedPiece,
  packedEnd,
  pieceValue,
  type SealedSegment,
  segmentKey,
} from './segment-item.ts';

export const PACKING_LIMITS: PackingLimits = {
  /** A piece is built in memory and must fit a 256 MiB function. */
  pieceBytes: 24 * 1024 * 1024,
  /** Takes a few seconds. A segment of single messages has tens of thousands of objects. */
  pieceObjectsMax: 4096,
};

export type PackOutcome =
  /** A piece was packed, by this call or another. */
  | { readonly kind: 'packed'; readonly end: number }
  /** Some input was dropped, lost or corrupt. */
  | { readonly kind: 'incomplete'; readonly at: number };

/** Packs the segment's next piece. */
export async function packPiece(
  context: AwsContext,
  stream: CachedStream,
  segment: SealedSegment,
): Promise<PackOutcome> {
  const { streamId } = stream.tail;
  const droppedEnd = await endOfDroppedRefs(context, stream, segment);
  if (droppedEnd > packedEnd(segment))
    return await skipTo(context, stream, { segment, end: droppedEnd });
  const drafts = await draftsOfPiece(context, streamId, segment);
  const outcome = await packFrom(context, stream, { segment, drafts });
  const needsChunks = outcome.kind === 'incomplete' && drafts.length > 0;
  return needsChunks ? await packFrom(context, stream, { segment, drafts: [] }) : outcome;
}

/** The end of the segment's refs that have no retained message, or its packed end if that is not lower. */
async function endOfDroppedRefs(
  { table }: AwsContext,
  { tail }: CachedStream,
  segment: SealedSegment,
): Promise<number> {
  const from = packedEnd(segment);
  if (tail.first <= from) return from;
  const refs = await refsBefore(table, tail.streamId, tail.first);
  const end = refs.find((ref) => isRetained(ref, tail))?.base ?? from;
  return Math.min(end, segment.end);
}

/** Records a piece without an object for dropped messages. Their chunks may be gone, and must not be copied. */
async function skipTo(
  context: AwsContext,
  { tail: { streamId, horizon } }: CachedStream,
  { segment, end }: { readonly segment: SealedSegment; readonly end: number },
): Promise<PackOutcome> {
  const count = end - packedEnd(segment);
  // The smallest size that a piece's ref can state.
  const piece = { ulid: mintUlid(context, horizon), count, bytes: 1, indexStart: 0 };
  await storePiece(context, streamId, { segment, piece, isLast: end === segment.end });
  return { kind: 'packed', end };
}

/** The contiguous drafts from the segment's packed end on. With them, each chunk is fetched only once. */
async function draftsOfPiece(
  { table }: AwsContext,
  streamId: StreamId,
  segment: SealedSegment,
): Promise<readonly PlacedPiece[]> {
  const from = packedEnd(segment);
  const drafts: PlacedPiece[] = [];
  for (const draft of (await loadDrafts(table, streamId)).drafts) {
    const next = drafts.at(-1)?.end ?? from;
    if (draft.end > segment.end || next - from >= PIECE_MESSAGES_MAX) break;
    if (draft.base <= next && next < draft.end) drafts.push(draft);
  }
  return drafts;
}

async function packFrom(
  context: AwsContext,
  stream: CachedStream,
  { segment, drafts }: { readonly segment: SealedSegment; readonly drafts: readonly PlacedPiece[] },
): Promise<PackOutcome> {
  const { streamId, horizon } = stream.tail;
  const from = packedEnd(segment);
  const base = drafts.at(-1)?.end ?? from;
  const isFull = base - from >= PIECE_MESSAGES_MAX;
  const refs = isFull ? [] : await planRefs(context, streamId, { base, end: segment.end });
  return await context.packingTurns.run(sizeOf(context, { drafts, refs }), async () => {
    const built = await buildPiece(context, streamId, {
      from,
      drafts,
      refs,
      bytesMax: context.packing.pieceBytes * context.memoryShare,
    });
    // A chunk is missing if it is lost, or was packed or dropped after the tail was read.
    if (built.failedAt !== undefined || built.piece === undefined)
      return { kind: 'incomplete', at: built.failedAt ?? from };
    const { bytes, indexStart, end, hasKeys } = built.piece;
    // The fence never passes the horizon, so this id is above both.
    const ulid = mintUlid(context, horizon);
    await context.objects.put(segmentObjectName({ streamId, first: from, end, ulid }), bytes);
    const piece = { ulid, count: end - from, bytes: bytes.length, indexStart };
    await storePiece(context, streamId, { segment, piece, isLast: end === segment.end });
    if (hasKeys) await scheduleKeyIndex(context, stream);
    return { kind: 'packed', end };
  });
}

interface NewPiece {
  readonly segment: SealedSegment;
  readonly piece: {
    readonly ulid: Ulid;
    readonly count: number;
    readonly bytes: number;
    readonly indexStart: number;
  };
  readonly isLast: boolean;
}

/** Leaves the object as an orphan if the collector has fenced its id or another packer won. */
async function storePiece(
  context: AwsContext,
  streamId: StreamId,
  { segment, piece, isLast }: NewPiece,
): Promise<void> {
  const packed = isLast ? ', #p = :now' : '';
  await transactTracked(
    context,
    {
      key: controlKey(streamId),
      update: '',
      condition: '#fn < :ulid',
      values: { ':ulid': bytesValue(piece.ulid) },
    },
    [
      {
        kind: 'update',
        key: segmentKey(streamId, segment.first),
        update: `SET #o = list_append(#o, :piece)${packed}`,
        // `#k` is defensive: the check of the piece count also fails on a missing item.
        condition: 'attribute_exists(#k) AND size(#o) = :known',
        values: {
          ':piece': listValue(pieceValue(piece)),
          ':known': numberValue(segment.pieces.length),
          ...(isLast && { ':now': numberValue(context.clock.nowMs()) }),
        },
      },
    ],
  );
}
