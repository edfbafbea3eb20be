import type { SegmentChunk } from '../../lib/stores/format/segments/segment-block.ts';
import { batchOf } from '../support/batches.ts';
import { noise } from '../support/noise.ts';
import { packSegment, readSegmentIndex } from '../support/segment-objects.ts';

export const KIB = 1024;
export const NOW_MS = 1_795_946_400_000;

export const chunk = (...bodies: readonly (string | Uint8Array)[]): SegmentChunk => ({
  ...batchOf(...bodies),
  timeMs: NOW_MS,
});
export const single = (bytes: number) => chunk(noise(bytes));

/** Returns the number of messages in each block. */
export function blocksOf(chunks: readonly SegmentChunk[]): readonly number[] {
  const { blocks } = readSegmentIndex(packSegment(0, chunks).object);
  return blocks.map(({ base, end }) => end - base);
}
