/**
 * A Bloom filter with about 0.1% false positives, or 2% when full. A zero-length filter is the empty set. An entry with
 * CRC-32 `h` sets bits (h + i * step) mod 2^32 mod (8 * bytes) for i from 0 to 6, least significant bit first. `step`
 * is h * 0x9e3779b1 mod 2^32 with its halves swapped and its lowest bit set.
 */
import { crc32 } from 'node:zlib';

/**
 * Gives one or two false positives per 2,000 blocks. Ten bits give twenty, which makes a read of rare messages fetch
 * 20% more.
 */
const BITS_PER_ENTRY = 16;
/** The best number for a filter that is nearly full: ln 2 times its bits per entry. */
const PROBES = 7;
const BYTES_MIN = 8;
/** Keeps the segment index small enough for a cheap ranged read. */
const BYTES_MAX = 8192;
/** At eight bits each. */
const ENTRIES_MAX = BYTES_MAX;

/** Accepts duplicates. On overflow the filter matches everything. */
export class BloomBuilder {
  readonly #hashes = new Set<number>();
  #isSaturated = false;

  add(entry: string | Uint8Array): void {
    if (this.#isSaturated) return;
    this.#hashes.add(crc32(entry));
    this.#isSaturated = this.#hashes.size > ENTRIES_MAX;
  }

  finish(): Uint8Array {
    if (this.#isSaturated) return Uint8Array.of(0xff);
    if (this.#hashes.size === 0) return new Uint8Array(0);
    const bytes = Math.ceil((this.#hashes.size * BITS_PER_ENTRY) / 8);
    const bloom = new Uint8Array(Math.min(Math.max(bytes, BYTES_MIN), BYTES_MAX));
    for (const hash of this.#hashes) setBits(bloom, hash);
    return bloom;
  }
}

export function mayContain(bloom: Uint8Array, entry: string | Uint8Array): boolean {
  return mayContainHash(bloom, crc32(entry));
}

/** Hashes the entries once, for testing many filters. */
export function mayContainAny(entries: Iterable<string>): (bloom: Uint8Array) => boolean {
  const hashes = Uint32Array.from(entries, (entry) => crc32(entry));
  return (bloom) => bloom.length > 0 && hashes.some((hash) => mayContainHash(bloom, hash));
}

function mayContainHash(bloom: Uint8Array, hash: number): boolean {
  const step = stepOf(hash);
  const bits = 8 * bloom.length;
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = ((hash + probe * step) >>> 0) % bits;
    if (((bloom[bit >>> 3] ?? 0) & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

function setBits(bloom: Uint8Array, hash: number): void {
  const step = stepOf(hash);
  const bits = 8 * bloom.length;
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = ((hash + probe * step) >>> 0) % bits;
    bloom[bit >>> 3] = (bloom[bit >>> 3] ?? 0) | (1 << (bit & 7));
  }
}

/**
 * Derived from the hash. A second CRC with another seed would differ from the first only by a function of the length,
 * giving correlated steps for entries of equal length.
 */
function stepOf(hash: number): number {
  const product = Math.imul(hash, 0x9e3779b1);
  return ((product << 16) | (product >>> 16) | 1) >>> 0;
}
