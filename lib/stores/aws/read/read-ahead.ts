/**
 * Requests the indexes and blocks of packed pieces before a page reaches them (PROTOCOL R8). It only fills caches: the
 * read that needs a piece finds out whether it is dropped, lost or damaged.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import type { ChunkPage } from '../../../ports/chunk-page.ts';
import type { BlockFilter } from '../../format/segments/block-filter.ts';
import type { SegmentCache } from '../segments/segment-cache.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import type { SegmentReader } from '../segments/segment-reader.ts';

/** Each costs one request for its index. */
export const PIECES_AHEAD_MAX = 96;
/** A filter that skips one piece usually skips several, so even a small page requests this many indexes. */
export const PIECES_AHEAD_MIN = 8;
/** A quarter of the block cache. */
export const BLOCK_BYTES_AHEAD = 8 * 1024 * 1024;
/** Takes a quarter of the index cache once decoded. */
const INDEX_BYTES_AHEAD = 2 * 1024 * 1024;
/** After this many skips, matches are probably far apart. */
const SPARSE_SKIPS = 2;

type Page = ChunkPage<BlockFilter>;

/** How far to read ahead. */
interface Reach {
  readonly pieces: number;
  readonly indexBytes: number;
  /** Logical bytes of matching blocks. */
  readonly blockBytes: number;
  /** Logical bytes of whole segments, matching or not. */
  readonly segmentBytes: number;
}

interface PieceAhead {
  readonly piece: PlacedPiece;
  /** Logical bytes of it that are within the reach. */
  readonly bytesMax: number;
}

/** Shared by all reads of a process. */
export class ReadAhead {
  readonly #segments: SegmentReader;
  readonly #packed: SegmentCache;
  readonly #memoryShare: number;
  /** The pages in progress that read blocks ahead, with the end of the pieces that each has covered. */
  readonly #ends = new Map<Page, number>();

  constructor(segments: SegmentReader, packed: SegmentCache, memoryShare = 1) {
    this.#segments = segments;
    this.#packed = packed;
    this.#memoryShare = memoryShare;
  }

  /** Call for each piece that the page reaches, and {@link release} when the page ends. */
  advance(page: Page): void {
    if (page.next < (this.#ends.get(page) ?? 0)) return;
    this.release(page);
    const reach = reachOf(page, this.#memoryShare / (this.#ends.size + 1));
    if (reach === undefined) return;
    const pieces = this.#piecesWithin(page, reach);
    for (const { piece } of pieces)
      this.#segments.index(page.range.streamId, piece).catch(() => {});
    if (reach.blockBytes === 0) return;
    this.#ends.set(page, pieces.at(-1)?.piece.end ?? 0);
    this.#requestBlocks(page, pieces, reach.blockBytes).catch(() => {});
  }

  release(page: Page): void {
    this.#ends.delete(page);
  }

  /** Starts with the page's current piece. */
  #piecesWithin({ range, next }: Page, reach: Reach): readonly PieceAhead[] {
    const pieces: PieceAhead[] = [];
    let indexBytes = 0;
    for (const { piece, bytesBeforeMax } of cachedPieces(this.#packed, range.streamId, next)) {
      if (piece.base >= range.end || pieces.length > reach.pieces) break;
      if (indexBytes >= reach.indexBytes || bytesBeforeMax >= reach.segmentBytes) break;
      pieces.push({ piece, bytesMax: reach.segmentBytes - bytesBeforeMax });
      indexBytes += piece.bytes - piece.indexStart;
    }
    return pieces;
  }

  /** In offset order, so that the nearest blocks get the budget whichever index arrives first. */
  async #requestBlocks(page: Page, pieces: readonly PieceAhead[], budget: number): Promise<void> {
    const { range, next: from, filter } = page;
    const { streamId, end } = range;
    let budgetLeft = budget;
    for (const { piece, bytesMax: reachedBytes } of pieces) {
      const bytesMax = Math.min(budgetLeft, reachedBytes);
      const bytes = await this.#segments.prefetch(streamId, piece, { from, end, bytesMax, filter });
      if (bytes === undefined) return;
      budgetLeft -= bytes;
      if (budgetLeft > 0) continue;
      // Tiny blocks use up the budget long before they fill the page, which then reads ahead again.
      if (this.#ends.has(page)) this.#ends.set(page, piece.end);
      return;
    }
  }
}

/** Concurrent scans each get a `share` of the limits, or they would evict each other's blocks before using them. */
function reachOf(page: Page, share: number): Reach | undefined {
  const indexBytes = share * INDEX_BYTES_AHEAD;
  const { bytesMax } = page.rest();
  if (page.filter === undefined) {
    // Only what the page is certain to read.
    const blockBytes = share * BLOCK_BYTES_AHEAD;
    const segmentBytes = Math.min(bytesMax, blockBytes);
    return { pieces: share * PIECES_AHEAD_MAX, indexBytes, blockBytes, segmentBytes };
  }
  const expectedBytes = expectedBytesOf(page);
  const isLong = expectedBytes > bytesMax;
  if (!isLong && page.skips === 0) return undefined;
  const blockBytes = isLong ? Math.min(expectedBytes, share * BLOCK_BYTES_AHEAD) : 0;
  const pieces = Math.max(PIECES_AHEAD_MIN, (PIECES_AHEAD_MAX * blockBytes) / BLOCK_BYTES_AHEAD);
  return { pieces, indexBytes, blockBytes, segmentBytes: Number.POSITIVE_INFINITY };
}

function expectedBytesOf({ range: { expectedBytes }, skips }: Page): number {
  if (expectedBytes === undefined) return 0;
  return skips < SPARSE_SKIPS ? expectedBytes : Number.POSITIVE_INFINITY;
}

/** Contiguous pieces from an offset, each with an upper bound of the logical bytes between the offset and it. */
function* cachedPieces(
  packed: SegmentCache,
  streamId: StreamId,
  from: number,
): Generator<{ readonly piece: PlacedPiece; readonly bytesBeforeMax: number }> {
  let bytesBeforeMax = 0;
  let segment = packed.holding(streamId, from);
  while (segment?.bytes !== undefined) {
    const bytesThrough = bytesBeforeMax + segment.bytes;
    for (const piece of segment.pieces) {
      if (piece.end <= from) continue;
      yield { piece, bytesBeforeMax };
      bytesBeforeMax = bytesThrough;
    }
    segment = packed.holding(streamId, segment.end);
  }
}
