/** Reads and writes the big-endian integers and length-prefixed strings of AMQP. */

import { isUtf8 } from 'node:buffer';
import { AmqpError } from './amqp-error.ts';

export const NO_BYTES: Buffer = Buffer.alloc(0);
export const SHORT_STRING_BYTES_MAX = 255;

export function asBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

export class Reader {
  readonly #source: Buffer;
  #position = 0;

  constructor(source: Buffer) {
    this.#source = source;
  }

  get remaining(): number {
    return this.#source.length - this.#position;
  }

  /** Rounds above 2^53, which no valid size or delivery tag reaches. */
  uint(size: number): number {
    if (size === 8) return this.uint(4) * 2 ** 32 + this.uint(4);
    return this.#source.readUIntBE(this.#advance(size), size);
  }

  /** Returns a view of the source. */
  bytes(size: number): Buffer {
    return this.#source.subarray(this.#advance(size), this.#position);
  }

  prefixed(prefixSize: number): Buffer {
    return this.bytes(this.uint(prefixSize));
  }

  /** Reads a short string. Returns its bytes if they are not UTF-8. */
  text(): string | Buffer {
    const start = this.#advance(this.uint(1));
    const text = this.#source.toString('utf8', start, this.#position);
    if (!text.includes('\ufffd')) return text;
    const bytes = this.#source.subarray(start, this.#position);
    return isUtf8(bytes) ? text : bytes;
  }

  #advance(size: number): number {
    if (size > this.remaining)
      throw new AmqpError('SYNTAX_ERROR', 'a field extends past the end of its frame or table');
    this.#position += size;
    return this.#position - size;
  }
}

/** Includes generated consumer tags. */
const LOOP_CHARS_MAX = 48;

const EXPECTED_BYTES_MAX = 128 * 1024;

export class Writer {
  #target = NO_BYTES;
  #length = 0;
  /** A busy connection fills one buffer after another, and would otherwise grow each from nothing. */
  #expectedBytes = 0;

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
