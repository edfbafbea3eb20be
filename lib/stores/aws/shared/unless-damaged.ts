/** Decodes stored data that the caller can do without. */

import { ignoreCorrupt } from '../../../ports/store-error.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';

/** Returns undefined if the data is damaged. */
export function unlessDamaged<Value>(decode: () => Value): Value | undefined {
  try {
    return decode();
  } catch (error) {
    return error instanceof CorruptChunk ? undefined : ignoreCorrupt(error);
  }
}
