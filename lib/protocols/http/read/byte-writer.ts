/** Builds a response body in one growing buffer, without intermediate strings. */

/** Node takes buffers below 4 KiB from a pool. */
const INITIAL_BYTES = 1024;
/** Up to here a loop is faster than a native call. */
const SHORT_CHARS_MAX = 32;

export class ByteWriter {
  #buffer: Buffer;
  #length = 0;

  constructor(expectedBytes = INITIAL_BYTES) {
    this.#buffer = Buffer.allocUnsafe(expectedBytes);
  }

  /** Text without a character above U+007F. */
  ascii(text: string): void {
    this.#reserve(text.length);
    if (text.length > SHORT_CHARS_MAX) {
      this.#length += this.#buffer.write(text, this.#length, 'latin1');
      return;
    }
    const buffer = this.#buffer;
    const start = this.#length;
    for (let index = 0; index < text.length; index++)
      buffer[start + index] = text.charCodeAt(index);
    this.#length += text.length;
  }

  utf8(text: string): void {
    // A UTF-16 unit becomes at most three bytes.
    this.#reserve(text.length * 3);
    this.#length += this.#buffer.write(text, this.#length, 'utf8');
  }

  bytes(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#buffer.set(bytes, this.#length);
    this.#length += bytes.length;
  }

  finish(): Uint8Array<ArrayBuffer> {
    const { buffer, byteOffset } = this.#buffer;
    return new Uint8Array(buffer as ArrayBuffer, byteOffset, this.#length);
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#buffer.length) return;

    const grown = Buffer.allocUnsafe(Math.max(needed, this.#buffer.length * 2));
    this.#buffer.copy(grown, 0, 0, this.#length);
    this.#buffer = grown;
  }

  /** Discards everything after the first `length` bytes. */
  truncate(length: number): void {
    this.#length = length;
  }
}
