/**
 * Shortens member names and request ids in the group state to 16 hex digits, from two seeded 32-bit hashes. It is not
 * used for access control, and a collision affects only one client of one group.
 */

const MULTIPLIERS = [0x85eb_ca6b, 0xc2b2_ae35] as const;
const SEEDS = [0x9e37_79b9, 0x7f4a_7c15] as const;
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

export function shortHash(text: string): string {
  return hex(lane(text, SEEDS[0])) + hex(lane(text, SEEDS[1]));
}

/** Formats a 32-bit word as eight hex digits, several times faster than `toString(16)`. */
function hex(word: number): string {
  return `${HEX[word >>> 24]}${HEX[(word >>> 16) & 0xff]}${HEX[(word >>> 8) & 0xff]}${HEX[word & 0xff]}`;
}

function lane(text: string, seed: number): number {
  const [first, second] = MULTIPLIERS;
  let hash = seed ^ text.length;
  for (let index = 0; index < text.length; index++) {
    hash = Math.imul(hash ^ text.charCodeAt(index), first);
    hash = ((hash << 13) | (hash >>> 19)) ^ seed;
  }
  hash = Math.imul(hash ^ (hash >>> 16), first);
  hash = Math.imul(hash ^ (hash >>> 13), second);
  return (hash ^ (hash >>> 16)) >>> 0;
}
