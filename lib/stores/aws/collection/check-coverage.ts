/** An object is provably unneeded only if the referenced ones hold every retained message (PROTOCOL R7). */
import { corruptError } from '../../../ports/store-error.ts';
import { packedEnd } from '../segments/segment-item.ts';
import { PAGE_ITEMS } from '../segments/step-budget.ts';
import type { CollectionStep } from './collection-step.ts';

/** Looks for the pieces of the gaps in the index, in one page of segments. Returns false if the pass must end. */
export async function checkCoveragePage(step: CollectionStep): Promise<boolean> {
  const { gaps } = step.pass;
  for (let checked = 0; checked < PAGE_ITEMS && gaps[0] !== undefined; checked++) {
    const [gap] = gaps;
    const segment = await step.segments.holding(gap.from);
    if (segment !== undefined && packedEnd(segment) > gap.from) {
      const checkedEnd = checkedFrom(step, segment.end);
      const skipTo = packedEnd(segment) < segment.end ? 0 : Math.min(checkedEnd, gap.end - 1);
      gap.from = Math.max(packedEnd(segment), skipTo);
    } else {
      const first = await reportUnlessDropped(step, gap.from);
      if (first === undefined) return false;
      gap.from = first;
    }
    if (gap.from >= gap.end) gaps.shift();
  }
  return true;
}

/** The end of the history from this offset on that an earlier pass has found in pieces. */
function checkedFrom({ state: { settled } }: CollectionStep, from: number): number {
  return settled?.unpacked.find(({ end }) => end > from)?.base ?? settled?.end ?? 0;
}

/** Returns the stream's first offset if a concurrent trim explains why nothing covers this one. */
export async function reportUnlessDropped(
  { context: { streams, telemetry }, tail: { streamId } }: CollectionStep,
  uncovered: number,
): Promise<number | undefined> {
  const first = (await streams.loadById(streamId))?.tail.first;
  if (first === undefined || first > uncovered) return first;
  const error = corruptError(`no index or segment item covers retained offset ${uncovered}`);
  telemetry.error('collection_skipped', { stream_id: streamId, error });
  return undefined;
}
