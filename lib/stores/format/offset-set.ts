/**
 * Encodes an offset set as runs or a bitmap, whichever is shorter, relative to a base that the reader supplies. The
 * encoding is canonical because conditional writes compare the bytes.
 *
 *   runs:   varint 2 × runs | of each run: varint gap since the previous run (or the base) | varint offsets
 *   bitmap: varint 2 × bytes + 1 | varint first offset − base | bytes, bit 0 of byte 0 being the first offset
 */
import {
  endOf,
  endOfRuns,
  firstOf,
  type OffsetRuns,
  type Run,
} from '../../core/groups/offset-runs.ts';
import { offset } from '../../core/log/ids.ts';
import { VarintReader } from '../../wire/varint.ts';
import { CorruptChunk } from './corrupt-chunk.ts';
import { encodeVarints } from './encode-varints.ts';

export function encodeOffsetSet(runs: OffsetRuns, base: number): Uint8Array {
  const asRuns = encodeRuns(runs, base);
  const first = firstOf(runs);
  if (first === undefined) return asRuns;
  const bytes = Math.ceil((endOfRuns(runs) - first) / 8);
  const header = encodeVarints([2 * bytes + 1, first - base]);
  if (header.length + bytes >= asRuns.length) return asRuns;
  const bitmap = new Uint8Array(header.length + bytes);
  bitmap.set(header);
  fill(bitmap.subarray(header.length), runs, first);
  return bitmap;
}

export function readOffsetSet(reader: VarintReader, base: number): OffsetRuns {
  const countAndForm = reader.next('size of a set');
  const count = Math.floor(countAndForm / 2);
  if (countAndForm % 2 === 0) return readRuns(reader, count, base);
  const first = base + reader.next('first offset');
  return runsOfBits(reader.take(count, 'bitmap'), first);
}

/** For JSON: the set from base 0, in base64. */
export function offsetSetText(runs: OffsetRuns): string {
  return Buffer.from(encodeOffsetSet(runs, 0)).toString('base64');
}

export function readOffsetSetText(text: string): OffsetRuns {
  return readOffsetSet(new VarintReader(Buffer.from(text, 'base64')), 0);
}

function encodeRuns(runs: OffsetRuns, base: number): Uint8Array {
  const numbers = [2 * runs.length];
  let end = base;
  for (const run of runs) {
    numbers.push(run.first - end, run.count);
    end = endOf(run);
  }
  return encodeVarints(numbers);
}

function readRuns(reader: VarintReader, runs: number, base: number): OffsetRuns {
  const found: Run[] = [];
  let end = base;
  for (let left = runs; left > 0; left--) {
    const gap = reader.next('gap');
    const count = reader.next('count');
    if (count === 0 || (gap === 0 && found.length > 0))
      throw new CorruptChunk('an offset run is empty or adjacent to the previous run');
    found.push({ first: offset(end + gap), count });
    end = offset(end + gap + count);
  }
  return found;
}

function fill(bits: Uint8Array, runs: OffsetRuns, first: number): void {
  for (const run of runs) {
    for (let at = run.first - first; at < endOf(run) - first; at++) {
      const index = Math.floor(at / 8);
      bits[index] = (bits[index] ?? 0) | (1 << (at % 8));
    }
  }
}

function runsOfBits(bits: Uint8Array, first: number): OffsetRuns {
  if (((bits[0] ?? 0) & 1) === 0 || bits.at(-1) === 0)
    throw new CorruptChunk('the offset bitmap has leading or trailing zeros');
  const runs: Run[] = [];
  let start: number | undefined;
  for (let at = 0; at <= bits.length * 8; at++) {
    const isSet = (((bits[Math.floor(at / 8)] ?? 0) >> (at % 8)) & 1) === 1;
    if (isSet) start ??= at;
    else if (start !== undefined) {
      runs.push({ first: offset(first + start), count: at - start });
      start = undefined;
    }
  }
  return runs;
}
