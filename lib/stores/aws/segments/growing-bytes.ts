/**
 * An append-only buffer. Concatenating at the end would hold a piece twice, and one piece is an
 * eighth of a function's memory.
 */
const FIRST_BYTES = 1024 * 1024;

export class GrowingBytes {
  readonly #expectedMax: number;
  #buffer = new Uint8Array(0);
  #length = 0;

  /** Exceeding `expectedMax` costs another copy. */
  constructor(expectedMax: number) {
    this.#expectedMax = expectedMax;
  }

  add(bytes: Uint8Array): void {
    const length = this.#length + bytes.length;
    if (length > this.#buffer.length) this.#grow(length);
    this.#buffer.set(bytes, this.#length);
    this.#length = length;
  }

  bytes(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Doubles, or jumps to the expected size if the next doubling would pass it. */
  #grow(needed: number): void {
    const doubled = Math.max(needed, 2 * this.#buffer.length, FIRST_BYTES);
    const isNear = needed <= this.#expectedMax && 2 * doubled > this.#expectedMax;
    const larger = new Uint8Array(isNear ? this.#expectedMax : doubled);
    larger.set(this.bytes());
    this.#buffer = larger;
  }
}
