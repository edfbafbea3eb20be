/** Turns the bytes of a chunk object or a bundle into the chunks of a ref. */
import { offset } from '../../../core/log/ids.ts';
import type { StoredChunk } from '../../../ports/log-store.ts';
import { corruptError } from '../../../ports/store-error.ts';
import { decodeChunkObject, type ObjectPart } from '../../format/chunk-object.ts';
import { CorruptChunk } from '../../format/corrupt-chunk.ts';
import type { Bundle, PlacedRef } from '../streams/placed-refs.ts';

export function decodeParts(bytes: Uint8Array, label: string): readonly ObjectPart[] {
  try {
    return decodeChunkObject(bytes, label);
  } catch (cause) {
    if (!(cause instanceof CorruptChunk)) throw cause;
    throw corruptError(cause.message, cause);
  }
}

/** A cached view would retain the whole bundle or request buffer. */
export function copyPart(part: ObjectPart): ObjectPart {
  return { ...part, records: new Uint8Array(part.records) };
}

export function partsOfRef(
  parts: readonly ObjectPart[],
  bundle: Bundle,
  ref: PlacedRef,
): readonly ObjectPart[] {
  let end = bundle.base;
  return parts.filter((part) => {
    end += part.count;
    return ref.base < end && end <= ref.end;
  });
}

/** Clamps timestamps so that they never decrease (SPEC O18). */
export function placeParts(
  parts: readonly ObjectPart[],
  { base, timeBelowMs }: PlacedRef,
): readonly StoredChunk[] {
  let [next, time] = [base, timeBelowMs];
  return parts.map(({ timeMs, ...content }) => {
    const start = offset(next);
    next += content.count;
    time = Math.max(time, timeMs);
    return { ...content, base: start, timeMs: time };
  });
}

export function matchesRef(parts: readonly ObjectPart[], { count, bytes }: PlacedRef): boolean {
  return (
    parts.reduce((sum, part) => sum + part.count, 0) === count &&
    parts.reduce((sum, part) => sum + part.bytes, 0) === bytes
  );
}
