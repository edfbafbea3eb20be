/** Selects and verifies the blocks of a piece that a reader can receive as stored (SPEC LR10). */
import { verifySegmentBlock } from './segment-block.ts';
import type { SegmentBlock, SegmentIndex } from './segment-index.ts';

interface Range {
  /** The first retained offset. A block that starts before it would expose dropped messages. */
  readonly first: number;
  readonly from: number;
  readonly end: number;
  readonly bytesMax: number;
}

export interface BlockRun {
  readonly blocks: readonly SegmentBlock[];
  /** The offset after the last block. */
  readonly next: number;
  /** The blocks occupy bytes [start, end) of the object. */
  readonly start: number;
  readonly end: number;
}

/** Below this many logical bytes, a page that joins several pieces saves more requests than compression saves time. */
export const RUN_BYTES_MIN = 512 * 1024;

/** Consecutive whole blocks, starting with the one that contains `from`. */
export function publicBlocks(index: SegmentIndex, range: Range): BlockRun | undefined {
  const blocks: SegmentBlock[] = [];
  let [bytes, size] = [0, 0];
  for (const block of index.blocks) {
    if (block.end <= range.from) continue;
    const isWithin = block.base >= range.first && block.end <= range.end;
    const fits = Math.max(bytes + block.bytes, size + block.size) <= range.bytesMax;
    if (!block.summary.isPublic || !isWithin || !fits) break;
    blocks.push(block);
    bytes += block.bytes;
    size += block.size;
  }
  const start = blocks[0]?.start ?? 0;
  const next = blocks.at(-1)?.end ?? range.from;
  return bytes < RUN_BYTES_MIN ? undefined : { blocks, next, start, end: start + size };
}

/** `stored` holds the run's bytes. Throws `CorruptChunk`, naming `what`, if they are damaged. */
export function splitBlocks({ blocks, start }: BlockRun, stored: Uint8Array, what: string) {
  return blocks.map((block) => {
    const encoded = stored.subarray(block.start - start, block.start - start + block.size);
    verifySegmentBlock(encoded, block, what);
    const { base, end, bytes, firstTimeMs } = block;
    return { base, count: end - base, bytes, timeMs: firstTimeMs, encoded };
  });
}
