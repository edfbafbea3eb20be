/** Writes the big-endian integers and length-prefixed strings of AMQP and the stream protocol. */

export const NO_BYTES: Buffer = Buffer.alloc(0);

export function asBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

/** Includes generated consumer tags. */
const LOOP_CHARS_MAX = 48;

const EXPECTED_BYTES_MAX = 128 * 1024;

export class Writer {
  #target = NO_BYTES;
  #length = 0;
  /** A busy connection fills one buffer after another, and would otherwise grow each from nothing. */
  #expectedBytes: number;

  constructor(expectedBytes = 0) {
    this.#expectedBytes = expectedBytes;
  }

  get length(): number {
    return this.#length;
  }

  uint(size: number, value: number): this {
    if (size === 8) return this.uint(4, Math.floor(value / 2 ** 32)).uint(4, value % 2 ** 32);
    const start = this.#reserve(size);
    const target = this.#target;
    for (let index = 0; index < size; index++)
      target[start + index] = value >>> (8 * (size - 1 - index));
    return this;
  }

  bytes(value: Uint8Array): this {
    const start = this.#reserve(value.length);
    this.#target.set(value, start);
    return this;
  }

  prefixed(prefixSize: number, value: Uint8Array | string): this {
    if (typeof value !== 'string') return this.uint(prefixSize, value.length).bytes(value);
    if (value.length > LOOP_CHARS_MAX) return this.#prefixedText(prefixSize, value);
    // For short ASCII strings, a loop is several times faster than two native calls.
    const start = this.uint(prefixSize, value.length).#reserve(value.length);
    const target = this.#target;
    for (let index = 0; index < value.length; index++) {
      const code = value.charCodeAt(index);
      target[start + index] = code;
      if (code < 0x80) continue;
      this.#length = start - prefixSize;
      return this.prefixed(prefixSize, Buffer.from(value));
    }
    return this;
  }

  #prefixedText(prefixSize: number, value: string): this {
    const size = Buffer.byteLength(value);
    const start = this.uint(prefixSize, size).#reserve(size);
    this.#target.write(value, start);
    return this;
  }

  /** Prefixes the output of `write` with its 32-bit length. */
  sized(write: () => void): this {
    const start = this.#reserve(4);
    write();
    this.#target.writeUInt32BE(this.#length - start - 4, start);
    return this;
  }

  /** Returns the output and resets the writer. */
  take(): Buffer {
    const output = this.#target.subarray(0, this.#length);
    this.#expectedBytes = Math.min(this.#length + (this.#length >> 3), EXPECTED_BYTES_MAX);
    this.#target = NO_BYTES;
    this.#length = 0;
    return output;
  }

  #reserve(size: number): number {
    const start = this.#length;
    this.#length += size;
    if (this.#length > this.#target.length) {
      const larger = Buffer.allocUnsafe(Math.max(this.#length + start, this.#expectedBytes) + 128);
      if (start > 0) larger.set(this.#target);
      this.#target = larger;
    }
    return start;
  }
}
