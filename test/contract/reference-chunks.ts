/** Chunk reads of the reference store. */
import type { Offset } from '../../lib/core/log/ids.ts';
import type { Batch, StoredChunk } from '../../lib/ports/log-store.ts';
import { recordStart, skipRecord } from '../../lib/wire/record.ts';
import { VarintReader } from '../../lib/wire/varint.ts';

/** Drops the first `duplicates` messages. */
export function cut(batch: Batch, duplicates: number): Batch {
  const reader = new VarintReader(batch.records);
  let dropped = 0;
  for (let index = 0; index < duplicates; index++) dropped += skipRecord(reader);
  return {
    ...batch,
    count: batch.count - duplicates,
    records: batch.records.subarray(recordStart(batch.records, duplicates)),
    bytes: batch.bytes - dropped,
  };
}

export function takeChunks(
  chunks: readonly (StoredChunk & { readonly opensSegment: boolean })[],
  range: { readonly from: Offset; readonly end: Offset; readonly bytesMax: number },
): StoredChunk[] {
  const taken: StoredChunk[] = [];
  let bytes = 0;
  for (const chunk of chunks) {
    if (chunk.base + chunk.count <= range.from) continue;
    if (chunk.base >= range.end || (taken.length > 0 && bytes >= range.bytesMax)) break;
    const { opensSegment: _, ...stored } = chunk;
    taken.push(stored);
    bytes += cut(chunk, Math.max(0, range.from - chunk.base)).bytes;
  }
  return taken;
}
