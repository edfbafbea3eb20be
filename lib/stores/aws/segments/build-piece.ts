/** Builds the object of a piece or a draft in memory, from drafts and chunks (PROTOCOL R4, R38). */
import type { StreamId } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { ignoreCorrupt, isCorrupt } from '../../../ports/store-error.ts';
import { SegmentBuilder } from '../../format/segments/segment-builder.ts';
import type { AwsContext } from '../aws-context.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';
import { refsOfRange } from '../streams/stream-index.ts';
import { GrowingBytes } from './growing-bytes.ts';
import type { PieceSize } from './packing-turns.ts';
import type { PlacedPiece } from './segment-item.ts';

/** No further draft is added from here on. It keeps the index, which every new reader fetches, near 200 KiB. */
export const PIECE_MESSAGES_MAX = 65_536;
/** No further ref is added from here on. The filters of small blocks take up to 6 bytes a message in the index. */
const BATCHED_MESSAGES_MAX = 524_288;
/** Bounds the refs in memory when a piece's objects are bundles. */
export const REFS_PER_OBJECT_MAX = 4;
/** A reader of one message fetches and decodes its whole block. */
const BLOCK_BYTES = 128 * 1024;
/** Headroom for the last object and the index. */
const LAST_BLOCKS_BYTES = 8 * 1024 * 1024;
/** The index items of a full piece of plain objects. */
const ITEMS_PER_PAGE = 256;
/** A piece that ends at its byte limit has read this much in vain. */
const AHEAD_BYTES_MAX = 4 * 1024 * 1024;

/** Contiguous: first the drafts, and then the refs. */
export interface PieceInput {
  readonly drafts: readonly PlacedPiece[];
  readonly refs: readonly PlacedRef[];
}

export interface BuiltPiece {
  /** Ends with a draft or a ref, so that the next one can start from the index. Undefined if it would be empty. */
  readonly piece?: {
    readonly bytes: Uint8Array;
    readonly indexStart: number;
    readonly end: number;
    readonly hasKeys: boolean;
  };
  /** The first offset of the draft or ref that was missing or damaged. */
  readonly failedAt?: number;
}

/** `from` can be inside the first draft. After a failed ref, the piece has the input before it. */
export async function buildPiece(
  context: AwsContext,
  streamId: StreamId,
  {
    from,
    drafts,
    refs,
    bytesMax,
  }: PieceInput & { readonly from: number; readonly bytesMax: number },
): Promise<BuiltPiece> {
  context.signal?.throwIfAborted();
  const builder = new SegmentBuilder(from, BLOCK_BYTES);
  const expectedBytes = (context.packing.pieceBytes + LAST_BLOCKS_BYTES) * context.memoryShare;
  const object = new GrowingBytes(Math.ceil(expectedBytes));
  const add = (chunk: StoredChunk): void => object.add(builder.add(chunk));
  const isFull = (): boolean =>
    builder.encodedBytes >= bytesMax || builder.end - from >= BATCHED_MESSAGES_MAX;
  const finish = (): BuiltPiece => {
    const { end } = builder;
    if (end === from) return {};
    const { rest, indexStart } = builder.finish();
    object.add(rest);
    return { piece: { bytes: object.bytes(), indexStart, end, hasKeys: builder.hasKeys } };
  };

  for (const draft of drafts) {
    const isWhole = await copyDraft(context, streamId, { draft, from: builder.end, add });
    if (!isWhole) return { failedAt: draft.base };
    if (builder.encodedBytes >= bytesMax) return finish();
  }
  const options = { isOnce: true, windowBytes: AHEAD_BYTES_MAX };
  try {
    for await (const [ref, chunks] of context.chunks.loadAll(streamId, refs, options)) {
      context.signal?.throwIfAborted();
      if (chunks === undefined) return { ...finish(), failedAt: ref.base };
      for (const chunk of chunks) add(chunk);
      if (isFull()) break;
    }
  } catch (error) {
    // A corrupt object counts as missing, so that it does not fail the whole task.
    if (!isCorrupt(error)) throw error;
    context.telemetry.error('segment_not_packed', { stream_id: streamId, error });
    const failedAt = builder.end;
    return { ...finish(), failedAt };
  }
  return finish();
}

interface DraftCopy {
  readonly draft: PlacedPiece;
  readonly from: number;
  add(chunk: StoredChunk): void;
}

/** Returns false if the draft is missing or damaged. */
async function copyDraft(
  { segments }: AwsContext,
  streamId: StreamId,
  { draft, from, add }: DraftCopy,
): Promise<boolean> {
  for (let next = from; next < draft.end;) {
    const range = { from: next, end: draft.end, bytesMax: AHEAD_BYTES_MAX };
    const read = await segments.read(streamId, draft, range).catch(ignoreCorrupt);
    for (const chunk of read?.chunks ?? []) {
      if (chunk.base !== next) continue;
      add(chunk);
      next += chunk.count;
    }
    if (next === range.from) return false;
  }
  return true;
}

/** Contiguous refs from `base`, up to the limits of a piece. */
export async function planRefs(
  { table, packing: { pieceObjectsMax } }: AwsContext,
  streamId: StreamId,
  wanted: { readonly base: number; readonly end: number; readonly bytesMax?: number },
): Promise<readonly PlacedRef[]> {
  const { base: from, end, bytesMax = Number.POSITIVE_INFINITY } = wanted;
  const refs: PlacedRef[] = [];
  if (from >= end) return refs;
  let objects = 0;
  let bytes = 0;
  for await (const ref of refsOfRange(table, streamId, { from, end, pageSize: ITEMS_PER_PAGE })) {
    refs.push(ref);
    bytes += ref.bytes;
    if (endsObject(ref)) objects++;
    if (objects >= pieceObjectsMax || refs.length >= REFS_PER_OBJECT_MAX * pieceObjectsMax) break;
    if (bytes >= bytesMax) break;
  }
  return refs;
}

/** The refs of a bundle count as one object. */
export function countObjects(refs: readonly PlacedRef[]): number {
  return refs.filter(endsObject).length;
}

function endsObject(ref: PlacedRef): boolean {
  return ref.end === (ref.bundle ?? ref).end;
}

export function sizeOf({ packing }: AwsContext, { drafts, refs }: PieceInput): PieceSize {
  const bytes = [...drafts, ...refs].reduce((sum, part) => sum + part.bytes, 0);
  return {
    objects: countObjects(refs) / packing.pieceObjectsMax,
    bytes: bytes / packing.pieceBytes,
  };
}
