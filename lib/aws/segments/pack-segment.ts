/**
 * Packs a sealed segment into pieces, each merging many chunk objects (PROTOCOL R4). Pieces are
 * bounded, so an interrupted run loses little and the next one resumes after the last piece.
 */
import type { StreamId } from '../../core/log/ids.ts';
import { segmentObjectName } from '../../format/object-key.ts';
import { SegmentBuilder } from '../../format/segments/segment-builder.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { StoredChunk } from '../../ports/log-store.ts';
import { StoreError } from '../../ports/store-error.ts';
import type { AwsContext, PackingLimits } from '../aws-context.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import { bytesValue, listValue, numberValue } from '../shared/attribute.ts';
import { controlKey } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';
import { refsOfRange } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { GrowingBytes } from './growing-bytes.ts';
import { packedEnd, pieceValue, type SealedSegment, segmentKey } from './segment-item.ts';

export const PACKING_LIMITS: PackingLimits = {
  /** A piece is built in memory and must fit a 256 MiB function. */
  pieceBytes: 24 * 1024 * 1024,
  /** Takes a few seconds. A segment of single messages has tens of thousands of objects. */
  pieceObjectsMax: 4096,
};
/** Headroom for the last object and the index. */
const LAST_BLOCKS_BYTES = 8 * 1024 * 1024;
/** Prefetch limits, low enough not to starve other requests. */
const AHEAD_OBJECTS_MAX = 32;
const AHEAD_BYTES_MAX = 4 * 1024 * 1024;

export type PackOutcome =
  /** A piece was packed, by this call or another. */
  | { readonly kind: 'packed'; readonly end: number }
  /** Some input was dropped, lost or corrupt. */
  | { readonly kind: 'incomplete'; readonly at: number };

/** Packs the segment's next piece. */
export async function packPiece(
  context: AwsContext,
  { tail: { streamId, horizon } }: CachedStream,
  segment: SealedSegment,
): Promise<PackOutcome> {
  const from = packedEnd(segment);
  const built = await buildPiece(context, streamId, { from, end: segment.end });
  if (built.kind === 'incomplete') return built;
  const { bytes, indexStart, end } = built;
  // The fence never passes the horizon, so this id is above both.
  const ulid = mintUlid(context, horizon);
  await context.objects.put(segmentObjectName({ streamId, first: from, end, ulid }), bytes);
  const piece = { ulid, count: end - from, bytes: bytes.length, indexStart };
  await storePiece(context, streamId, { segment, piece, isLast: end === segment.end });
  return { kind: 'packed', end };
}

type Built =
  | {
      readonly kind: 'built';
      readonly bytes: Uint8Array;
      readonly indexStart: number;
      readonly end: number;
    }
  | Extract<PackOutcome, { kind: 'incomplete' }>;

async function buildPiece(
  context: AwsContext,
  streamId: StreamId,
  range: { readonly from: number; readonly end: number },
): Promise<Built> {
  const builder = new SegmentBuilder(range.from);
  const object = new GrowingBytes(context.packing.pieceBytes + LAST_BLOCKS_BYTES);
  let end = range.from;
  for await (const { ref, chunks } of chunksOf(context, streamId, range)) {
    // Defensive: a chunk is missing only if another process packed it, or the segment and its item were dropped.
    if (chunks === undefined) return { kind: 'incomplete', at: ref.base };
    for (const chunk of chunks) object.add(builder.add(chunk));
    end = ref.end;
    if (builder.encodedBytes >= context.packing.pieceBytes) break;
  }
  if (end === range.from) return { kind: 'incomplete', at: end };
  const { rest, indexStart } = builder.finish();
  object.add(rest);
  return { kind: 'built', bytes: object.bytes(), indexStart, end };
}

interface LoadedRef {
  readonly ref: PlacedRef;
  readonly chunks: readonly StoredChunk[] | undefined;
}

/** Yields in order while prefetching. */
async function* chunksOf(
  context: AwsContext,
  streamId: StreamId,
  range: { readonly from: number; readonly end: number },
): AsyncGenerator<LoadedRef> {
  const { table, packing } = context;
  const ahead: { readonly ref: PlacedRef; readonly loading: Promise<LoadedRef> }[] = [];
  let aheadBytes = 0;
  let objects = 0;
  const take = async () => {
    const first = ahead.shift();
    aheadBytes -= first?.ref.bytes ?? 0;
    return await first?.loading;
  };
  for await (const ref of refsOfRange(table, streamId, range)) {
    if (++objects > packing.pieceObjectsMax) break;
    while (
      ahead.length >= AHEAD_OBJECTS_MAX ||
      (ahead.length > 0 && aheadBytes + ref.bytes > AHEAD_BYTES_MAX)
    ) {
      const loaded = await take();
      if (loaded !== undefined) yield loaded;
    }
    const loading = loadRef(context, streamId, ref);
    // Prefetches are abandoned if the consumer stops early.
    loading.catch(() => {});
    ahead.push({ ref, loading });
    aheadBytes += ref.bytes;
  }
  for (let loaded = await take(); loaded !== undefined; loaded = await take()) yield loaded;
}

/** Treats a corrupt object as missing, so that it does not fail the whole task. */
async function loadRef(
  { chunks: reader, telemetry }: AwsContext,
  streamId: StreamId,
  ref: PlacedRef,
): Promise<LoadedRef> {
  try {
    return { ref, chunks: await reader.loadOnce(streamId, ref) };
  } catch (error) {
    if (!(error instanceof StoreError) || error.kind !== 'corrupt') throw error;
    telemetry.error('segment_not_packed', { stream_id: streamId, error });
    return { ref, chunks: undefined };
  }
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
