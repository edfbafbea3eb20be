/** Finds the segments of ascending offsets, and holds one page of them. A short stream takes one query. */
import type { StreamId } from '../../../core/log/ids.ts';
import { decodeSegment, type SealedSegment } from '../segments/segment-item.ts';
import { PAGE_ITEMS } from '../segments/step-budget.ts';
import { segmentHolding } from '../segments/stream-segments.ts';
import type { Table } from '../shared/table.ts';
import { offsetSortKey, segmentPartition } from '../shared/table-key.ts';

/** All the segments of offsets [from, end). */
interface SegmentPage {
  readonly from: number;
  readonly end: number;
  readonly segments: readonly SealedSegment[];
}

export class SegmentWindow {
  readonly #table: Table;
  readonly #streamId: StreamId;
  #page: SegmentPage | undefined;

  constructor(table: Table, streamId: StreamId) {
    this.#table = table;
    this.#streamId = streamId;
  }

  async holding(at: number): Promise<SealedSegment | undefined> {
    this.#page ??= await this.#read(0);
    if (at >= this.#page.from && at < this.#page.end)
      return this.#page.segments.find(({ first, end }) => first <= at && at < end);
    const segment = await segmentHolding(this.#table, this.#streamId, at);
    this.#page = await this.#read(segment?.first ?? at);
    return segment;
  }

  /** Later results are read after this call. */
  clear(): void {
    this.#page = undefined;
  }

  async #read(from: number): Promise<SegmentPage> {
    const k = segmentPartition(this.#streamId);
    const { items, next } = await this.#table.query({
      k,
      from: offsetSortKey(from),
      limit: PAGE_ITEMS,
    });
    const segments = items.map(decodeSegment);
    const end = next === undefined ? Number.POSITIVE_INFINITY : (segments.at(-1)?.end ?? from);
    return { from, end, segments };
  }
}
