/**
 * Deletes the index items of fully packed segments below the tail's base, so that their chunks can
 * be collected (PROTOCOL R5). Deleting by key range catches late items. A grace period protects
 * readers with presigned URLs.
 */
import type { AwsContext } from '../aws-context.ts';
import { removeItems } from '../shared/remove-items.ts';
import { indexPartition, offsetSortKey } from '../shared/table-key.ts';
import { GRACE_MS } from '../streams/horizon.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { sealedSegments } from './stream-segments.ts';

/** Returns the end of the last removed range, or zero. Younger segments have their own task. */
export async function removePacked(
  { table, clock }: AwsContext,
  { tail }: CachedStream,
): Promise<{ readonly end: number }> {
  const partition = indexPartition(tail.streamId);
  const agedMs = clock.nowMs() - GRACE_MS;
  let removedEnd = 0;
  let row: { readonly from: number; readonly end: number } | undefined;
  const removeRow = async () => {
    if (row === undefined) return;
    const keys = { from: offsetSortKey(row.from), to: offsetSortKey(row.end - 1) };
    row = undefined;
    await removeItems(table, partition, keys);
  };
  for await (const { first, end, packedMs } of sealedSegments(table, tail.streamId, tail.first)) {
    // The wait only protects readers that hold chunk URLs. The base is defensive: only refs below it are sealed.
    const mayGo = packedMs !== undefined && packedMs <= agedMs && end <= tail.base;
    // A range must not span a missing segment item: nothing proves that segment was packed.
    if (row?.end !== first) await removeRow();
    if (mayGo) row = { from: row?.from ?? first, end };
    if (mayGo) removedEnd = end;
    else await removeRow();
  }
  await removeRow();
  return { end: removedEnd };
}
