/** Reads the big-endian integers and length-prefixed strings of AMQP. */

import { isUtf8 } from 'node:buffer';
import { AmqpError } from './amqp-error.ts';

export const SHORT_STRING_BYTES_MAX = 255;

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
