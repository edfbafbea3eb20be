/**
 * Deletes the segment and index items of dropped messages (PROTOCOL R5). Both are found by key
 * range, never through each other. Nothing at or above the sealed end is touched.
 */

import type { AwsContext } from '../aws-context.ts';
import { numberOf } from '../shared/attribute.ts';
import { removeItems } from '../shared/remove-items.ts';
import type { Table } from '../shared/table.ts';
import {
  controlKey,
  indexPartition,
  offsetSortKey,
  segmentPartition,
} from '../shared/table-key.ts';
import { queryAll } from '../shared/table-reads.ts';
import { loadAnchor } from '../shared/transaction-visibility.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { decodeSegment, type SealedSegment, segmentKey } from './segment-item.ts';

export async function removeDropped(
  context: AwsContext,
  { name, tail: { streamId } }: CachedStream,
): Promise<void> {
  const { table, streams } = context;
  // Read the control item first: a segment sealed later ends above its sealed end.
  const control = await loadAnchor(context, controlKey(streamId));
  const stream = await streams.load(name);
  if (control === undefined || stream?.tail.streamId !== streamId) return;

  const { first } = stream.tail;
  const partition = segmentPartition(streamId);
  const { dropped, kept } = await splitSegments(table, partition, first);
  const candidate = kept?.first ?? numberOf(control, 'se');
  // Only the tail proves that messages were dropped. A missing segment item does not.
  const boundary = candidate <= first ? candidate : (dropped.at(-1)?.end ?? 0);
  await table.deleteMany(dropped.map((segment) => segmentKey(streamId, segment.first)));
  if (boundary > 0) {
    await removeItems(table, indexPartition(streamId), { to: offsetSortKey(boundary - 1) });
  }
}

async function splitSegments(
  table: Table,
  partition: string,
  first: number,
): Promise<{ readonly dropped: readonly SealedSegment[]; readonly kept?: SealedSegment }> {
  const dropped: SealedSegment[] = [];
  for await (const item of queryAll(table, { k: partition })) {
    const segment = decodeSegment(item);
    if (segment.end > first) return { dropped, kept: segment };
    dropped.push(segment);
  }
  return { dropped };
}
