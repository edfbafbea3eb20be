/**
 * Allocates byte arrays. An array with its own buffer costs about 600 ns, so small ones are views of a shared slab, as
 * with Node's `Buffer`. Callers must not transfer the `buffer` or assume that a view starts at its beginning.
 */

const SLAB_BYTES = 8 * 1024;
const SHARED_BYTES_MAX = SLAB_BYTES / 4;
/** The most bytes that UTF-8 needs for one UTF-16 code unit. */
const BYTES_PER_UNIT_MAX = 3;

const encoder = new TextEncoder();
let slab = new ArrayBuffer(SLAB_BYTES);
let used = 0;

/** The result is filled with zeros. */
export function allocateBytes(size: number): Uint8Array<ArrayBuffer> {
  if (size > SHARED_BYTES_MAX) return new Uint8Array(size);
  if (used + size > SLAB_BYTES) [slab, used] = [new ArrayBuffer(SLAB_BYTES), 0];
  used += size;
  return new Uint8Array(slab, used - size, size);
}

export function encodeUtf8(text: string): Uint8Array<ArrayBuffer> {
  const sizeMax = text.length * BYTES_PER_UNIT_MAX;
  if (sizeMax > SHARED_BYTES_MAX) return encoder.encode(text);
  const target = allocateBytes(sizeMax);
  const { written } = encoder.encodeInto(text, target);
  used -= sizeMax - written;
  return new Uint8Array(slab, used - written, written);
}

/** The result has its own buffer. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const target = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let position = 0;
  for (const part of parts) {
    target.set(part, position);
    position += part.length;
  }
  return target;
}

/** For short arrays, where a loop is faster than a native call. */
export function equalBytes(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  if (a === undefined || b === undefined || a.length !== b.length) return a === b;
  for (let index = a.length - 1; index >= 0; index--) if (a[index] !== b[index]) return false;
  return true;
}

/** Enough for the priorities of a queue. */
const MEMOIZED_MAX = 12;

/** Remembers the results for the first few distinct inputs, because the messages of a batch often share their properties. */
export function memoizeBytes<Result, Context = void>(
  compute: (bytes: Uint8Array, context: Context) => Result,
): (bytes: Uint8Array, context: Context) => Result {
  const known: { readonly bytes: Uint8Array; readonly result: Result }[] = [];
  return (bytes, context) => {
    for (const one of known) if (equalBytes(one.bytes, bytes)) return one.result;
    const result = compute(bytes, context);
    if (known.length < MEMOIZED_MAX) known.push({ bytes, result });
    return result;
  };
}
