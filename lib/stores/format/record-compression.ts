/** Compresses records with zstd when worthwhile. */
import zlib from 'node:zlib';
import { CHUNK_SIZE_MAX, takeOutput } from '../../wire/zstd.ts';

/** Below this, the call overhead outweighs the savings. */
export const COMPRESSED_FROM_BYTES = 1024;
/** Every read pays for decompression, so small savings are not worth it. */
const SAVED_SHARE_MIN = 1 / 8;
/** Level 1 took 551 MiB/s where level 3 took 328, for a few percent of size. */
const LEVEL_1 = { [zlib.constants.ZSTD_c_compressionLevel]: 1 };
/** Exceeds zstd's overhead on incompressible input. */
const ADDED_BYTES = 512;

/** Undefined when the records are better stored as they are. */
export function compressRecords(records: Uint8Array): Uint8Array | undefined {
  if (records.length < COMPRESSED_FROM_BYTES) return undefined;
  // One output buffer instead of 16 KiB pieces: 1.9 ms instead of 2.6 ms per MiB of JSON.
  const chunkSize = Math.min(records.length + ADDED_BYTES, CHUNK_SIZE_MAX);
  const options = { params: LEVEL_1, chunkSize, info: true };
  const compressed = takeOutput(zlib.zstdCompressSync(records, options));
  return compressed.length <= records.length * (1 - SAVED_SHARE_MIN) ? compressed : undefined;
}
