/** Finds the listed pieces and drafts that are dropped, or that nothing refers to. A name has its offsets, which lead to its segment. */
import type { SegmentObjectKey } from '../../format/object-key.ts';
import { isSameUlid } from '../../format/ulid.ts';
import { isNeeded, loadDrafts } from '../segments/draft-list.ts';
import { packedEnd, type SealedSegment } from '../segments/segment-item.ts';
import { isRetained } from '../streams/placed-refs.ts';
import { reportUnlessDropped } from './check-coverage.ts';
import type { CollectionStep } from './collection-step.ts';

export async function unneededPieces<Piece extends SegmentObjectKey>(
  step: CollectionStep,
  listed: readonly Piece[],
): Promise<readonly Piece[]> {
  const { context, tail, pass } = step;
  const unrecorded: Piece[] = [];
  let highestEnd = pass.settled.end;
  for (const piece of listed) {
    const segment = await step.segments.holding(piece.first);
    highestEnd = Math.max(highestEnd, segment?.pieces.at(-1)?.end ?? 0);
    const isRecorded = segment?.pieces.some(({ ulid }) => isSameUlid(ulid, piece.ulid));
    if (isRecorded && isRetained(piece, tail)) continue;
    if (!(await mayBeOnlyCopy(step, piece, segment))) unrecorded.push(piece);
  }
  if (unrecorded.length === 0) return unrecorded;
  const { drafts } = await loadDrafts(context.table, tail.streamId);
  const needed = drafts.filter((draft) =>
    isNeeded(draft, { first: tail.first, packedEnd: highestEnd }),
  );
  return unrecorded.filter(({ ulid }) => !needed.some((draft) => isSameUlid(draft.ulid, ulid)));
}

/** The pass has not checked the coverage of the settled history, and that of the rest possibly in an earlier step. */
async function mayBeOnlyCopy(
  step: CollectionStep,
  { first, end }: SegmentObjectKey,
  segment: SealedSegment | undefined,
): Promise<boolean> {
  if (end <= step.tail.first || first >= step.sealedEnd) return false;
  const isSettled = first < (step.state.settled?.end ?? 0);
  if (segment !== undefined) return isSettled && packedEnd(segment) < end;
  if (isSettled) await reportUnlessDropped(step, end - 1);
  return true;
}
