/**
 * Deletes the index items of fully packed segments below the tail's base, so that their chunks can
 * be collected (PROTOCOL R5). Deleting by key range catches late items. A grace period protects
 * readers with presigned URLs.
 */
import type { AwsContext } from '../aws-context.ts';
import { GRACE_MS } from '../streams/horizon.ts';
import { firstRefs } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { Tail } from '../streams/tail-item.ts';
import { removeIndex } from './remove-index.ts';
import { PAGE_ITEMS, StepBudget } from './step-budget.ts';
import { sealedSegments } from './stream-segments.ts';

export interface PackedRemoval {
  /** The end of the last removed range, or zero. Younger segments have their own task. */
  readonly end: number;
  readonly hasMore: boolean;
}

export async function removePacked(
  context: AwsContext,
  { tail }: CachedStream,
  budget: StepBudget = new StepBudget(context.clock),
): Promise<PackedRemoval> {
  const { table } = context;
  const { streamId } = tail;
  let end = 0;
  for (let from: number | undefined = tail.first; from !== undefined;) {
    const rows = packedRows(context, tail, from);
    from = undefined;
    for await (const row of rows) {
      if (await removeIndex(table, { streamId, ...row }, budget)) return { end, hasMore: true };
      end = row.end;
      if (row.segments < PAGE_ITEMS) continue;
      // Skips the history that has no index, except for its last segment.
      const [indexed] = await firstRefs(table, streamId, end);
      from = Math.max(end, (indexed?.base ?? tail.base) - 1);
      break;
    }
  }
  return { end, hasMore: false };
}

/** Up to a page of adjacent segments, whose offsets [from, end) need no index. */
interface PackedRow {
  readonly from: number;
  readonly end: number;
  readonly segments: number;
}

async function* packedRows(
  { table, clock }: AwsContext,
  tail: Tail,
  from: number,
): AsyncGenerator<PackedRow> {
  const agedMs = clock.nowMs() - GRACE_MS;
  let row: PackedRow | undefined;
  for await (const { first, end, packedMs } of sealedSegments(table, tail.streamId, from)) {
    // A range must not span a missing segment item: nothing proves that segment was packed.
    if (row !== undefined && (row.end !== first || row.segments === PAGE_ITEMS)) {
      yield row;
      row = undefined;
    }
    // The wait only protects readers that hold chunk URLs. The base is defensive: only refs below it are sealed.
    const mayGo = packedMs !== undefined && packedMs <= agedMs && end <= tail.base;
    if (mayGo) row = { from: row?.from ?? first, end, segments: (row?.segments ?? 0) + 1 };
  }
  if (row !== undefined) yield row;
}
