/** Seeded randomness. Each purpose has its own sequence, so draws for one never affect another. */
import { hash } from 'node:crypto';

export interface Chance {
  /** An integer in [0, end). */
  below(end: number): number;
  /** True with this probability in percent, to two decimals. */
  percent(share: number): boolean;
  /** A delay that is usually short, and occasionally long enough for everything else to finish first. */
  delayMs(): number;
  hex128(): string;
}

const WORD = 2 ** 32;
const SHORT_MS = 50;
const SECONDS_MS = 5_000;
/** Longer than any grace period that the protocol could rely on. */
const LONG_MS = 2 * 3_600_000;

export function createChance(seed: number, purpose: string): Chance {
  const word = createWords(`${seed} ${purpose}`);
  const below = (end: number) => Math.floor((word() / WORD) * end);

  return {
    below,
    percent: (share) => below(10_000) < share * 100,
    delayMs() {
      const kind = below(10);
      if (kind < 5) return below(SHORT_MS);
      return kind < 8 ? below(SECONDS_MS) : below(LONG_MS);
    },
    hex128: () => Array.from({ length: 4 }, () => word().toString(16).padStart(8, '0')).join(''),
  };
}

/** Generates 32-bit words with a hash in counter mode, so that sequences are independent. */
function createWords(key: string): () => number {
  const block = Buffer.alloc(32);
  let [used, count] = [block.length, 0];
  return () => {
    if (used === block.length) {
      // A new buffer would cost more than the hash.
      block.write(hash('sha256', `${key} ${count++}`, 'latin1'), 'latin1');
      used = 0;
    }
    used += 4;
    return block.readUInt32BE(used - 4);
  };
}
