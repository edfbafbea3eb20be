/** Decodes stored data that the caller can do without. */
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';

/** Returns undefined if the data is damaged. */
export function unlessDamaged<Value>(decode: () => Value): Value | undefined {
  try {
    return decode();
  } catch (error) {
    return error instanceof CorruptChunk ? undefined : ignoreCorrupt(error);
  }
}
