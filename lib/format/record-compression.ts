/** Compresses records with zstd when worthwhile. */
// Not named imports: `varve cost` loads this module on Node 20, which has no zstd.
import zlib from 'node:zlib';
import { CHUNK_SIZE_MAX, decompress } from '../wire/zstd.ts';

/** Below this, the call overhead outweighs the savings. */
const COMPRESSED_FROM_BYTES = 1024;
/** Every read pays for decompression, so small savings are not worth it. */
const SAVED_SHARE_MIN = 1 / 8;
/** Level 1 took 551 MiB/s where level 3 took 328, for a few percent of size. */
const LEVEL_1 = { [zlib.constants.ZSTD_c_compressionLevel]: 1 };
/** Exceeds zstd's overhead on incompressible input. */
const ADDED_BYTES = 512;
const MOVED_FROM_BYTES = 64 * 1024;

/** Undefined when the records are better stored as they are. */
export function compressRecords(records: Uint8Array): Uint8Array | undefined {
  if (records.length < COMPRESSED_FROM_BYTES) return undefined;
  // One output buffer instead of 16 KiB pieces: 1.9 ms instead of 2.6 ms per MiB of JSON.
  const chunkSize = Math.min(records.length + ADDED_BYTES, CHUNK_SIZE_MAX);
  const compressed = takeOutput(zlib.zstdCompressSync(records, { params: LEVEL_1, chunkSize }));
  return compressed.length <= records.length * (1 - SAVED_SHARE_MIN) ? compressed : undefined;
}

export function decompressRecords(payload: Uint8Array, bytesMax: number): Uint8Array {
  return takeOutput(decompress(payload, bytesMax));
}

/**
 * Node's codec object references its output buffer and survives until a full garbage collection. Moving the memory to a
 * new buffer, which copies nothing, lets a minor collection free it. The client does not do this: V8 counts the moved
 * bytes twice, and in a process that schedules no minor collections that doubles the full ones.
 */
function takeOutput({ buffer, byteOffset, length }: Uint8Array<ArrayBuffer>): Uint8Array {
  const isOwn = buffer.byteLength > Math.max(Buffer.poolSize, MOVED_FROM_BYTES);
  return new Uint8Array(isOwn ? buffer.transfer() : buffer, byteOffset, length);
}
