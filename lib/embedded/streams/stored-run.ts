/** Decodes a row of the run table into verified chunks. */
import { offset } from '../../core/log/ids.ts';
import { decodeChunk } from '../../format/chunk.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { decodeRunRefs } from '../../format/run-refs.ts';
import type { StoredChunk } from '../../ports/log-store.ts';
import { blobOf, integerOf, type Row } from '../sqlite/row-values.ts';

/** One chunk's entry in a run. */
export interface PlacedRef {
  /** Offsets [base, end). */
  readonly base: number;
  readonly end: number;
  readonly timeMs: number;
  /** The chunk occupies bytes [position, position + chunkBytes) of the run. */
  readonly position: number;
  readonly chunkBytes: number;
}

/** Requires the columns `base`, `end` and `refs`, and throws if they are inconsistent. */
export function placedRefs(row: Row, label: string): PlacedRef[] {
  const { base, refs } = decodeRunRefs(blobOf(row, 'refs'), label);
  const placed: PlacedRef[] = [];
  let [start, position] = [base, 0];
  for (const { count, chunkBytes, timeMs } of refs) {
    placed.push({ base: start, end: start + count, timeMs, position, chunkBytes });
    start += count;
    position += chunkBytes;
  }
  if (base !== integerOf(row, 'base') || start !== integerOf(row, 'end')) {
    throw new CorruptChunk(`${label}: its refs are for [${base}, ${start})`);
  }
  return placed;
}

/** `stored` is the row's column `chunks`. */
export function readChunk(stored: Uint8Array, ref: PlacedRef, label: string): StoredChunk {
  const { base, end, position, timeMs } = ref;
  const name = `${label}, chunk at ${base}`;
  const content = decodeChunk(stored.subarray(position, position + ref.chunkBytes), name);
  if (content.count !== end - base) throw new CorruptChunk(`${name}: ${content.count} messages`);
  return { ...content, base: offset(base), timeMs };
}
