/**
 * Deletes the segment and index items of dropped messages (PROTOCOL R5). Both are found by key
 * range, never through each other. Nothing at or above the sealed end is touched.
 */

import type { AwsContext } from '../aws-context.ts';
import { numberOf } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { controlKey, segmentPartition } from '../shared/table-key.ts';
import { queryPages } from '../shared/table-reads.ts';
import { loadAnchor } from '../shared/transaction-visibility.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { removeIndex } from './remove-index.ts';
import { decodeSegment, type SealedSegment, segmentKey } from './segment-item.ts';
import { PAGE_ITEMS, StepBudget } from './step-budget.ts';

/** Returns true if more may be left. */
export async function removeDropped(
  context: AwsContext,
  { name, tail: { streamId } }: CachedStream,
  budget: StepBudget = new StepBudget(context.clock),
): Promise<boolean> {
  const { table, streams } = context;
  // Read the control item first: a segment sealed later ends above its sealed end.
  const control = await loadAnchor(context, controlKey(streamId));
  const stream = await streams.load(name);
  if (control === undefined || stream?.tail.streamId !== streamId) return false;

  const { first } = stream.tail;
  let kept: SealedSegment | undefined;
  let droppedEnd = 0;
  for await (const items of queryPages(table, {
    k: segmentPartition(streamId),
    limit: PAGE_ITEMS,
  })) {
    const page = splitSegments(items, first);
    await table.deleteMany(page.dropped.map((segment) => segmentKey(streamId, segment.first)));
    droppedEnd = page.dropped.at(-1)?.end ?? droppedEnd;
    kept = page.kept;
    if (kept !== undefined) break;
    if (items.length > 0 && !budget.allowsNextPage()) return true;
  }
  const candidate = kept?.first ?? numberOf(control, 'se');
  // Only the tail proves that messages were dropped. A missing segment item does not.
  const boundary = candidate <= first ? candidate : droppedEnd;
  return boundary > 0 && (await removeIndex(table, { streamId, from: 0, end: boundary }, budget));
}

function splitSegments(
  items: readonly Item[],
  first: number,
): { readonly dropped: readonly SealedSegment[]; readonly kept?: SealedSegment } {
  const dropped: SealedSegment[] = [];
  for (const item of items) {
    const segment = decodeSegment(item);
    if (segment.end > first) return { dropped, kept: segment };
    dropped.push(segment);
  }
  return { dropped };
}
