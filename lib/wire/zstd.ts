/** Decompresses zstd with Node's zlib, which is looked up at run time so that this module also loads in a browser. */
import { Malformed } from './varint.ts';

/** The result of Node's synchronous codecs with the option `info`. */
interface CodecResult {
  readonly buffer: Uint8Array;
  readonly engine: { _outBuffer?: unknown };
}

interface Zlib {
  zstdDecompressSync?(
    payload: Uint8Array,
    options: { readonly maxOutputLength: number; readonly chunkSize: number; readonly info: true },
  ): unknown;
}

interface Runtime {
  readonly process?: { getBuiltinModule?(name: 'node:zlib'): Zlib | undefined };
}

/** Node's minimum. */
const CHUNK_SIZE_MIN = 64;
/** Exceeds any request, and limits the up-front allocation for a forged header. */
export const CHUNK_SIZE_MAX = 8 * 1024 * 1024;

function zlib(): Zlib | undefined {
  return (globalThis as Runtime).process?.getBuiltinModule?.('node:zlib');
}

/** False in a browser. */
export function canDecompress(): boolean {
  return zlib()?.zstdDecompressSync !== undefined;
}

/** Throws {@link Malformed} if the payload is damaged or expands beyond `bytesMax`. */
export function decompress(payload: Uint8Array, bytesMax: number): Uint8Array {
  // One oversized output buffer avoids concatenating 16 KiB pieces: 0.16 ms instead of 0.40 ms per MiB.
  const chunkSize = Math.min(Math.max(bytesMax + 1, CHUNK_SIZE_MIN), CHUNK_SIZE_MAX);
  const options = { maxOutputLength: Math.max(bytesMax, 1), chunkSize, info: true } as const;
  let output: unknown;
  try {
    output = zlib()?.zstdDecompressSync?.(payload, options);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new Malformed(`invalid zstd data: ${reason}`, { cause });
  }
  if (output === undefined) throw new Malformed('decompressing zstd needs node:zlib');
  return takeOutput(output);
}

/**
 * Takes the output from a codec that was called with `info: true`. Node's codec object survives until a full garbage
 * collection, and would keep its output alive that long. Clearing the reference lets a minor collection free it. The
 * field is private; if Node renames it, only that saving is lost.
 */
export function takeOutput(result: unknown): Uint8Array {
  const { buffer: output, engine } = result as CodecResult;
  engine._outBuffer = null;
  return new Uint8Array(output.buffer, output.byteOffset, output.length);
}
