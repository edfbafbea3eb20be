/**
 * A set of object ids at eight bytes each. It never misses a member. It takes another id for a member if their 64-bit
 * fingerprints are equal, which at worst keeps an unneeded object.
 */
import type { Ulid } from '../../format/ulid.ts';

/** Odd, so that ids that differ in only one half never collide. */
const MULTIPLIER = 0x9e37_79b9_7f4a_7c15n;

export class IdSet {
  #fingerprints = new BigUint64Array(16);
  #added = 0;
  #isSorted = true;

  add(ulid: Ulid): void {
    if (this.#added === this.#fingerprints.length) {
      // A transfer frees the old buffer at once. After a copy, it would stay until a full garbage collection.
      const { buffer } = this.#fingerprints;
      this.#fingerprints = new BigUint64Array(buffer.transfer(2 * buffer.byteLength));
    }
    this.#fingerprints[this.#added++] = fingerprintOf(ulid);
    this.#isSorted = false;
  }

  has(ulid: Ulid): boolean {
    if (!this.#isSorted) this.#fingerprints.subarray(0, this.#added).sort();
    this.#isSorted = true;
    const wanted = fingerprintOf(ulid);
    let low = 0;
    let high = this.#added;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const found = this.#fingerprints[middle] ?? 0n;
      if (found === wanted) return true;
      if (found < wanted) low = middle + 1;
      else high = middle;
    }
    return false;
  }
}

function fingerprintOf(ulid: Ulid): bigint {
  const view = new DataView(ulid.buffer, ulid.byteOffset);
  return BigInt.asUintN(64, view.getBigUint64(0) * MULTIPLIER + view.getBigUint64(8));
}
