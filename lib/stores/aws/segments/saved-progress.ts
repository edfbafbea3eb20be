/** Encodes the progress of a long task for the control item: a checksum, then deflated JSON (PROTOCOL R44, R45). */
import { crc32, deflateRawSync, inflateRawSync } from 'node:zlib';
import { bytesValue } from '../shared/attribute.ts';
import type { Attribute } from '../shared/table.ts';
import type { CachedStream } from '../streams/stream-loader.ts';

/** Part of the checksum. Change it with any saved type, so that builds ignore each other's progress. */
const PROGRESS_VERSION = 2;
const CHECKSUM_BYTES = 4;

export function encodeProgress(progress: object, stream: CachedStream): Attribute {
  const body = deflateRawSync(JSON.stringify(progress));
  return bytesValue(Buffer.concat([checksumOf(body, stream), body]));
}

/** Returns undefined if it is missing, damaged or older than a restore. The task then starts again. */
export function decodeProgress<Progress>(
  stored: Attribute | undefined,
  stream: CachedStream,
): Progress | undefined {
  if (stored === undefined || !('B' in stored)) return undefined;
  const body = stored.B.subarray(CHECKSUM_BYTES);
  const isValid = checksumOf(body, stream).equals(stored.B.subarray(0, CHECKSUM_BYTES));
  return isValid ? JSON.parse(inflateRawSync(body).toString()) : undefined;
}

/** Offsets are assigned again after a restore. A repair records it, even that of a build which saves no progress. */
function checksumOf(body: Uint8Array, { tail, restores }: CachedStream): Buffer {
  const scope = `${PROGRESS_VERSION} ${tail.streamId} ${restores?.at(-1)?.at ?? 0}`;
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32BE(crc32(body, crc32(scope)));
  return checksum;
}
