/** Slices stored chunks to a reader's offset, count, byte and time limits (SPEC O4, LR4). */
import { assert } from '../../core/assert.ts';
import { type Offset, offset } from '../../core/log/ids.ts';
import type { StoredChunk } from '../../ports/log-store.ts';
import { skipRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';

export interface PageBounds {
  readonly from: Offset;
  /** Exclusive: the end of the stream when the read began. */
  readonly end: Offset;
  readonly limit: number;
  readonly bytesMax: number;
  /** Exclusive time. */
  readonly untilMs?: number;
  /** The first message may exceed `bytesMax`, up to this size (SPEC LR4). */
  readonly firstBytesMax: number;
}

export interface Slices {
  readonly chunks: readonly StoredChunk[];
  readonly count: number;
  readonly bytes: number;
  /** The start of the next page. */
  readonly next: Offset;
  /** Why the page ended. `until`: at that time, or at the offset `before`. `chunks`: the input was exhausted. `scan`: a filtered read reached its work limit. */
  readonly ended: 'limit' | 'bytes' | 'until' | 'chunks' | 'scan';
  /** Set if a filtered page ended at a match that did not fit: the timestamp of that message. */
  readonly nextTimeMs?: number;
}

export function takeSlices(chunks: readonly StoredChunk[], bounds: PageBounds): Slices {
  const taken: StoredChunk[] = [];
  let count = 0;
  let bytes = 0;
  let next = bounds.from;
  let ended: Slices['ended'] = 'chunks';
  for (const chunk of chunks) {
    if (chunk.timeMs >= (bounds.untilMs ?? Number.POSITIVE_INFINITY)) {
      ended = 'until';
      break;
    }
    const slice = takeSlice(chunk, {
      from: next,
      end: bounds.end,
      countMax: bounds.limit - count,
      bytesMax: bounds.bytesMax - bytes,
      // Not 0, which would admit an empty message after an oversized first one.
      firstBytesMax: count === 0 ? bounds.firstBytesMax : Number.NEGATIVE_INFINITY,
    });
    if (slice.count > 0) taken.push(slice);
    count += slice.count;
    bytes += slice.bytes;
    next = offset(next + slice.count);
    if (count >= bounds.limit) ended = 'limit';
    else if (next < Math.min(chunk.base + chunk.count, bounds.end)) ended = 'bytes';
    if (ended !== 'chunks') break;
  }
  return { chunks: taken, count, bytes, next, ended };
}

/** The last messages within the limits, and at least one. The chunks need not be contiguous. */
export function lastSlices(
  chunks: readonly StoredChunk[],
  { limit, bytesMax }: Pick<PageBounds, 'limit' | 'bytesMax'>,
): { readonly chunks: readonly StoredChunk[]; readonly isFull: boolean } {
  let count = chunks.reduce((sum, chunk) => sum + chunk.count, 0);
  let bytes = chunks.reduce((sum, chunk) => sum + chunk.bytes, 0);
  if (count < limit && bytes <= bytesMax) return { chunks, isFull: false };
  for (const [index, chunk] of chunks.entries()) {
    const reader = new VarintReader(chunk.records);
    for (let skipped = 0; skipped < chunk.count; skipped++, count--) {
      if (count === 1 || (count <= limit && bytes <= bytesMax)) {
        const rest = chunks.slice(index + 1);
        const kept = {
          ...chunk,
          base: offset(chunk.base + skipped),
          count: chunk.count - skipped,
          bytes: rest.reduce((left, later) => left - later.bytes, bytes),
          records: chunk.records.subarray(reader.position),
        };
        return { chunks: [kept, ...rest], isFull: true };
      }
      bytes -= skipRecord(reader);
    }
  }
  return { chunks, isFull: true };
}

interface SliceBounds {
  readonly from: Offset;
  readonly end: Offset;
  readonly countMax: number;
  readonly bytesMax: number;
  readonly firstBytesMax: number;
}

function takeSlice(chunk: StoredChunk, bounds: SliceBounds): StoredChunk {
  const skipped = bounds.from - chunk.base;
  assert(
    skipped >= 0 && skipped < chunk.count,
    () => `${bounds.from} is outside the chunk at ${chunk.base}`,
  );
  const available = Math.min(chunk.base + chunk.count, bounds.end) - bounds.from;
  const isWhole = available === chunk.count;
  if (isWhole && chunk.count <= bounds.countMax && chunk.bytes <= bounds.bytesMax) return chunk;

  return cutChunk(chunk, { skipped, countMax: Math.min(available, bounds.countMax), bounds });
}

/** Where the last slice of a long chunk ended. Workers that take one message at a time continue there. */
const lastCuts = new WeakMap<StoredChunk, { readonly index: number; readonly position: number }>();
const SKIPPED_MIN = 64;

function cutChunk(
  chunk: StoredChunk,
  cut: { readonly skipped: number; readonly countMax: number; readonly bounds: SliceBounds },
): StoredChunk {
  const last = cut.skipped >= SKIPPED_MIN ? lastCuts.get(chunk) : undefined;
  const known = last && last.index <= cut.skipped ? last : { index: 0, position: 0 };
  const reader = new VarintReader(chunk.records, known.position);
  for (let index = known.index; index < cut.skipped; index++)
    reader.skip(reader.next('record length'), 'record');
  const start = reader.position;
  let count = 0;
  let bytes = 0;
  let end = start;
  while (count < cut.countMax) {
    const size = skipRecord(reader);
    const isAllowed = count === 0 && size <= cut.bounds.firstBytesMax;
    if (bytes + size > cut.bounds.bytesMax && !isAllowed) break;
    count++;
    bytes += size;
    end = reader.position;
  }
  // Share the original chunk if it consists of one oversized message.
  if (count === chunk.count) return chunk;
  if (cut.skipped >= SKIPPED_MIN)
    lastCuts.set(chunk, { index: cut.skipped + count, position: end });
  return {
    base: offset(chunk.base + cut.skipped),
    timeMs: chunk.timeMs,
    count,
    bytes,
    records: chunk.records.subarray(start, end),
    jsonChecked: chunk.jsonChecked,
  };
}
