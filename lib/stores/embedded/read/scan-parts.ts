/** Divides a scan of many small chunks into several reads, so that other requests run in between (SPEC FL9). */
import type { ChunkRange, ScannedChunks, StoredChunk } from '../../../ports/log-store.ts';
import { LostMessages } from '../../../ports/store-error.ts';

/** Decoding a single publish takes 10 to 30 µs, however small it is. */
export const PART_CHUNKS_MAX = 256;

export async function scanInParts(
  range: ChunkRange,
  scanPart: (rest: ChunkRange) => Promise<ScannedChunks>,
): Promise<ScannedChunks> {
  let part = await scanPart(range);
  const chunks: StoredChunk[] = [...part.chunks];
  let { bytesMax } = range;
  while (part.chunks.length === PART_CHUNKS_MAX && part.end < range.end) {
    bytesMax -= part.chunks.reduce((sum, { bytes }) => sum + bytes, 0);
    if (bytesMax <= 0) break;
    try {
      part = await scanPart({ ...range, from: part.end, bytesMax });
    } catch (error) {
      // The next scan starts at the loss, and reports it.
      if (error instanceof LostMessages) break;
      throw error;
    }
    chunks.push(...part.chunks);
  }
  return { chunks, end: part.end };
}
