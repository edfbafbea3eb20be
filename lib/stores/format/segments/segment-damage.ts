/**
 * Locates the damage in a segment object, and finds its intact blocks without its index (SPEC FD2). Each block states
 * its offsets, its size and its checksum.
 */
import { BLOCK_COMPRESSED, BLOCK_CRC_BYTES, blockChunks } from '../../../wire/block.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { CorruptChunk } from '../corrupt-chunk.ts';
import type { BlockSummary } from './block-summary.ts';
import { decodeSegmentBlock, parseVerified } from './segment-block.ts';
import {
  decodeSegmentIndex,
  SEGMENT_MAGIC,
  type SegmentBlock,
  type SegmentIndex,
} from './segment-index.ts';

/** Offsets [first, end). */
export interface OffsetRange {
  readonly first: number;
  readonly end: number;
}

/** The range holds the unreadable messages. It is empty if only the index or the object's size is wrong. */
export interface Damage extends OffsetRange {
  readonly problem: string;
}

/** An object's stored metadata. Its index occupies the bytes [indexStart, bytes). */
export interface RecordedSegment extends OffsetRange {
  readonly indexStart: number;
  readonly bytes: number;
}

/** `what` names the object. */
export function findDamage(stored: Uint8Array, recorded: RecordedSegment, what: string): Damage[] {
  const found: Damage[] = [];
  const attempt = <Value>({ first, end }: OffsetRange, decode: () => Value) => {
    try {
      return decode();
    } catch (error) {
      if (!(error instanceof CorruptChunk)) throw error;
      found.push({ first, end, problem: error.message });
      return undefined;
    }
  };
  const { first } = recorded;
  const index = attempt({ first, end: first }, () => storedIndex(stored, recorded, what));
  for (const block of (index ?? rebuildIndex(stored, recorded)).blocks) {
    attempt({ first: block.base, end: block.end }, () => {
      if (block.start < SEGMENT_MAGIC.length)
        throw new CorruptChunk(`${what}: no intact block at offset ${block.base}`);
      decodeSegmentBlock(stored.subarray(block.start, block.start + block.size), block, what);
    });
  }
  return found;
}

function storedIndex(stored: Uint8Array, recorded: RecordedSegment, what: string): SegmentIndex {
  const { first, end, bytes, indexStart } = recorded;
  if (stored.length !== bytes)
    throw new CorruptChunk(`${what} has ${stored.length} bytes, not ${bytes}`);
  const index = decodeSegmentIndex(stored.subarray(indexStart), what);
  if (index.first === first && index.end === end) return index;
  throw new CorruptChunk(`${what} holds [${index.first}, ${index.end}), not [${first}, ${end})`);
}

/** The problem and what it costs. */
export function describeDamage({ first, end, problem }: Damage): string {
  if (first === end) return `${problem} (its intact blocks can still be read)`;
  const range = `[${first}, ${end})`;
  return problem.includes(range) ? problem : `${problem} (messages ${range})`;
}

/** Whether an operator has accepted this damage. An empty range needs a skipped one that starts at or covers it. */
export function isSkipped({ first, end }: OffsetRange, skipped: readonly OffsetRange[]): boolean {
  return skipped.some(
    (range) =>
      range.first <= first && first < Math.max(range.end, range.first + 1) && end <= range.end,
  );
}

/** Rules out no message. */
const ANYTHING: BlockSummary = {
  values: new Uint8Array(8).fill(0xff),
  keys: new Uint8Array(8).fill(0xff),
  hasUnfiltered: true,
  bounds: { minLat: -90, maxLat: 90, minLon: -180, maxLon: 180 },
};

/** Offsets without an intact block get an entry that points at the object's first byte, so reading them fails. */
export function rebuildIndex(stored: Uint8Array, { first, end }: OffsetRange): SegmentIndex {
  const blocks: SegmentBlock[] = [];
  let [next, timeMs] = [first, 0];
  const fillTo = (to: number) => {
    const times = { firstTimeMs: timeMs, lastTimeMs: timeMs };
    if (to > next)
      blocks.push({
        base: next,
        end: to,
        ...times,
        bytes: 0,
        start: 0,
        size: 1,
        summary: ANYTHING,
      });
  };
  for (let start: number = SEGMENT_MAGIC.length; start < stored.length && next < end;) {
    const block = blockAt(stored, start, { first: next, end });
    start += block?.size ?? 1;
    if (block === undefined) continue;
    timeMs = block.firstTimeMs;
    fillTo(block.base);
    blocks.push(block);
    [next, timeMs] = [block.end, block.lastTimeMs];
  }
  fillTo(end);
  return { first, end, blocks };
}

/** The intact block that starts at this byte and lies within the range, if there is one. */
function blockAt(stored: Uint8Array, start: number, range: OffsetRange): SegmentBlock | undefined {
  if ((stored[start] ?? 0) > BLOCK_COMPRESSED) return undefined;
  try {
    const reader = new VarintReader(stored.subarray(start + 1));
    const [base, chunkCount] = [reader.next('base'), reader.next('chunks')];
    if (base < range.first || chunkCount === 0 || base + chunkCount > range.end) return undefined;
    reader.next('bytes of the records');
    reader.next('bytes of the table');
    const size = reader.next('bytes of the payload') + 1 + reader.position + BLOCK_CRC_BYTES;
    const chunks = blockChunks(parseVerified(stored.subarray(start, start + size)));
    const end = chunks.reduce((sum, { count }) => sum + count, base);
    const bytes = chunks.reduce((sum, chunk) => sum + chunk.bytes, 0);
    const times = { firstTimeMs: chunks[0]?.timeMs ?? 0, lastTimeMs: chunks.at(-1)?.timeMs ?? 0 };
    if (end > range.end) return undefined;
    return { base, end, ...times, bytes, start, size, summary: ANYTHING };
  } catch {
    return undefined;
  }
}
