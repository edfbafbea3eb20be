/**
 * Suggests where the next pages should end, so that a client can request them at once (SPEC LR23, LR52).
 * Any offsets are safe: a wrong one only costs the client another request.
 */

import { PAGES_AHEAD_MAX, READ_LIMIT_MAX } from '../../../core/log/limits.ts';
import type { BlockRange, FollowingRange } from '../../../ports/log-store.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { publicBlocks, RUN_BYTES_MIN } from '../../format/segments/public-blocks.ts';
import type { SegmentIndex } from '../../format/segments/segment-index.ts';
import type { AwsContext } from '../aws-context.ts';
import type { PlacedPiece } from '../segments/segment-item.ts';
import { findPiece } from './find-source.ts';
import { tailFor } from './read-chunks.ts';

/** Bounds a client's memory if the messages do not compress. */
const STORED_BYTES_MAX = 16 * 1024 * 1024;
/** Usually that of the page just read, which is cached, and one more. */
const INDEXES_MAX = 2;
/** Of `bytesMax`, so that a page still reaches its end if the messages get larger. */
const ESTIMATED_SHARE = 0.75;

interface PlannedPage {
  readonly end: number;
  readonly storedBytes: number;
}

interface SizedPiece {
  readonly piece: PlacedPiece;
  /** Logical bytes, if its messages are of the segment's average size. */
  readonly estimatedBytes: number;
}

export async function pageEnds(
  context: AwsContext,
  range: FollowingRange,
): Promise<readonly number[]> {
  // Each page takes an instance, as a push invocation does, so the same setting protects a small concurrency quota.
  const pagesMax = Math.min(context.runners.invocationsMax, PAGES_AHEAD_MAX);
  const ends: number[] = [];
  let storedBytes = 0;
  try {
    for await (const page of followingPages(context, range)) {
      storedBytes += page.storedBytes;
      if (storedBytes > STORED_BYTES_MAX) break;
      ends.push(page.end);
      if (ends.length === pagesMax) break;
    }
  } catch (error) {
    // The read that needs the failed item or index reports it.
    if (!(error instanceof StoreError)) throw error;
  }
  return ends;
}

async function* followingPages(
  context: AwsContext,
  range: FollowingRange,
): AsyncGenerator<PlannedPage, void, void> {
  const { messageBytes } = range;
  if (messageBytes === undefined) return yield* plannedPages(context, range);
  // Estimated ends would cut through blocks. The next page of blocks has its own offer.
  if (await startsInBlocks(context, range)) return;
  yield* estimatedPages(range, messageBytes);
}

async function startsInBlocks(context: AwsContext, range: BlockRange): Promise<boolean> {
  const { value } = await piecesFrom(context, range).next();
  return value !== undefined && value.estimatedBytes >= RUN_BYTES_MIN;
}

/**
 * Assumes that the following messages are as large as the last ones. The ends are multiples of a power of two, so that
 * successive offers agree. They continue past the tail.
 */
function* estimatedPages(
  { from, bytesMax }: BlockRange,
  messageBytes: number,
): Generator<PlannedPage, void, void> {
  const fitting = Math.min((bytesMax * ESTIMATED_SHARE) / messageBytes, READ_LIMIT_MAX);
  const count = 2 ** Math.max(Math.floor(Math.log2(fitting)), 0);
  for (let end = count * (Math.round(from / count) + 1); ; end += count)
    yield { end, storedBytes: count * messageBytes };
}

async function* plannedPages(
  context: AwsContext,
  range: BlockRange,
): AsyncGenerator<PlannedPage, void, void> {
  let indexes = 0;
  for await (const { piece, estimatedBytes } of piecesFrom(context, range)) {
    if (piece.count <= READ_LIMIT_MAX && estimatedBytes <= range.bytesMax) {
      yield { end: piece.end, storedBytes: piece.indexStart };
      continue;
    }
    if (++indexes > INDEXES_MAX) return;
    const index = await context.segments.index(range.streamId, piece);
    if (index === undefined) return;
    yield* pagesOfPiece(index, range);
  }
}

/** Ends at a run of small pieces, because an ordinary page joins many of those in one request. */
async function* piecesFrom(
  context: AwsContext,
  range: BlockRange,
): AsyncGenerator<SizedPiece, void, void> {
  const tail = await tailFor(context, range, 1);
  if (tail === undefined) return;
  let source = await findPiece(context, tail, range.from);
  let wasSmall = false;
  while (source !== undefined) {
    const { segment, piece } = source;
    const estimatedBytes = ((segment.bytes ?? 0) * piece.count) / (segment.end - segment.first);
    const isSmall = estimatedBytes < RUN_BYTES_MIN;
    if (isSmall && wasSmall) return;
    wasSmall = isSmall;
    yield { piece, estimatedBytes };
    source = await findPiece(context, tail, piece.end);
  }
}

function* pagesOfPiece(
  index: SegmentIndex,
  { first, from: start, bytesMax }: BlockRange,
): Generator<PlannedPage, void, void> {
  for (let from = Math.max(start, index.first); from < index.end;) {
    const end = Math.min(from + READ_LIMIT_MAX, index.end);
    const run = publicBlocks(index, { first, from, end, bytesMax });
    // Without a run, the messages are sent decoded. That is usually the short rest of the piece.
    from = run?.next ?? end;
    yield { end: from, storedBytes: run === undefined ? RUN_BYTES_MIN : run.end - run.start };
  }
}
