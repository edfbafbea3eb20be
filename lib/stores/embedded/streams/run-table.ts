/**
 * The table of runs, which hold the unpacked chunks of all streams (format/run-refs). Rows are only appended, or
 * deleted oldest first.
 */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { offset } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { type ChunkContent, decodeChunk, encodeChunk } from '../../format/chunk.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { type ChunkRef, decodeRunRefs, encodeRunRefs } from '../../format/run-refs.ts';
import { blobOf, integerOf, type Row } from '../sqlite/row-values.ts';

/** Readers load whole runs, and 256 KiB take about 0.1 ms. A larger chunk gets its own run. */
const RUN_BYTES_MAX = 256 * 1024;

export interface PlacedChunk {
  readonly base: number;
  readonly timeMs: number;
  readonly opensSegment: boolean;
  readonly content: ChunkContent;
}

interface Run {
  readonly base: number;
  readonly refs: ChunkRef[];
  readonly chunks: Uint8Array[];
  bytes: number;
}

export class RunTable {
  readonly #insert: StatementSync;

  constructor(database: DatabaseSync) {
    this.#insert = database.prepare('INSERT INTO run VALUES (?, ?, ?, ?, ?, ?)');
  }

  /** Stores consecutive chunks in as few runs as the limits of a run allow. */
  append(no: number, chunks: readonly PlacedChunk[]): void {
    for (const run of formRuns(chunks)) this.#store(no, run);
  }

  #store(no: number, { base, refs, chunks }: Run): void {
    const end = refs.reduce((sum, { count }) => sum + count, base);
    const lastMs = refs.at(-1)?.timeMs ?? 0;
    this.#insert.run(no, base, end, lastMs, encodeRunRefs({ base, refs }), joined(chunks));
  }
}

function formRuns(placed: readonly PlacedChunk[]): Run[] {
  const runs: Run[] = [];
  let run: Run | undefined;
  for (const { base, timeMs, opensSegment, content } of placed) {
    const chunk = encodeChunk(content);
    if (run === undefined || opensSegment || run.bytes + chunk.length > RUN_BYTES_MAX) {
      run = { base, refs: [], chunks: [], bytes: 0 };
      runs.push(run);
    }
    run.refs.push({ count: content.count, chunkBytes: chunk.length, timeMs, opensSegment });
    run.chunks.push(chunk);
    run.bytes += chunk.length;
  }
  return runs;
}

function joined(chunks: readonly Uint8Array[]): Uint8Array {
  const [only] = chunks;
  return chunks.length === 1 && only !== undefined ? only : Buffer.concat(chunks);
}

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
