/**
 * Caches packed segments, which are immutable, so that reading them needs no table request. A
 * missing object reveals that a segment was dropped.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { recentEntries } from '../shared/recent-entries.ts';
import type { SealedSegment } from './segment-item.ts';

const STREAMS_MAX = 1_000;
/** Per stream, at about 300 bytes each. */
const SEGMENTS_MAX = 1_000;

export class SegmentCache {
  /** Contiguous segments, oldest first. */
  readonly #rows = recentEntries<StreamId, SealedSegment[]>(STREAMS_MAX);

  holding(id: StreamId, offset: number): SealedSegment | undefined {
    const row = this.#rows.get(id) ?? [];
    const segment = row[lastBeginning(row, offset)];
    return segment !== undefined && offset < segment.end ? segment : undefined;
  }

  /** True for a sequential reader, for which prefetching pays off. */
  endsAt(id: StreamId, offset: number): boolean {
    return this.#rows.get(id)?.at(-1)?.end === offset;
  }

  /** Extends the cached run if the segment continues it, and replaces the run otherwise. */
  keep(id: StreamId, segment: SealedSegment): void {
    if (segment.packedMs === undefined) return;
    const row = this.#rows.get(id);
    if (row?.at(-1)?.end !== segment.first) {
      this.#rows.set(id, [segment]);
      return;
    }
    row.push(segment);
    if (row.length > SEGMENTS_MAX) row.shift();
  }

  evict(id: StreamId): void {
    this.#rows.delete(id);
  }
}

/** The index of the last segment that starts at or before the offset, or -1. */
function lastBeginning(row: readonly SealedSegment[], offset: number): number {
  let [low, high] = [0, row.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if ((row[middle]?.first ?? 0) <= offset) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
