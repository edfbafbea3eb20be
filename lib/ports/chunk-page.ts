/** Collects the chunks of one read until it reaches the end of its range, or its limit of bytes, skips or chunks. */
import type { ChunkRange, StoredChunk } from './log-store.ts';

interface PageLimits {
  /** Bounds the index reads of a scan that finds no match. */
  readonly skipsMax: number;
  readonly chunksMax?: number;
}

export class ChunkPage<Filter = unknown> {
  readonly range: ChunkRange;
  readonly chunks: StoredChunk[] = [];
  readonly filter: Filter | undefined;
  readonly #skipsMax: number;
  readonly #chunksMax: number;
  #bytes = 0;
  #next: number;
  #skips = 0;

  constructor(range: ChunkRange, { skipsMax, chunksMax = Infinity }: PageLimits, filter?: Filter) {
    this.range = range;
    this.filter = filter;
    this.#skipsMax = skipsMax;
    this.#chunksMax = chunksMax;
    this.#next = range.from;
  }

  /** The first offset that has been neither collected nor skipped. */
  get next(): number {
    return this.#next;
  }

  get skips(): number {
    return this.#skips;
  }

  isFull(): boolean {
    const { end, bytesMax } = this.range;
    if (this.#next >= end || this.#skips >= this.#skipsMax) return true;
    if (this.chunks.length >= this.#chunksMax) return true;
    return this.chunks.length > 0 && this.#bytes >= bytesMax;
  }

  rest(): { readonly from: number; readonly end: number; readonly bytesMax: number } {
    const { end, bytesMax } = this.range;
    return { from: this.#next, end, bytesMax: bytesMax - this.#bytes };
  }

  /** Whether the reader would take the chunks to their end, so that its next page does not need them. */
  wouldPass(chunks: readonly StoredChunk[]): boolean {
    const { from, end, bytesMax } = this.range;
    const bytes = chunks.reduce((sum, chunk) => sum + Math.max(bytesAfter(chunk, from), 0), 0);
    return (
      this.#bytes + bytes <= bytesMax && chunks.every(({ base, count }) => base + count <= end)
    );
  }

  /** Ignores the chunk if it is outside the remaining range or the page is full. */
  add(chunk: StoredChunk): void {
    const end = chunk.base + chunk.count;
    if (end <= this.#next || chunk.base >= this.range.end || this.isFull()) return;
    this.chunks.push(chunk);
    this.#bytes += bytesAfter(chunk, this.range.from);
    this.#next = end;
  }

  /** Advances past offsets that contain no match, unless the page is full. */
  skipTo(end: number): void {
    if (end <= this.#next || this.isFull()) return;
    this.#next = end;
    this.#skips++;
  }
}

/** Prorates a chunk that starts before `from` by message count. An exact size would require decoding it. */
function bytesAfter({ base, count, bytes }: StoredChunk, from: number): number {
  return base >= from ? bytes : Math.floor((bytes * (base + count - from)) / count);
}
