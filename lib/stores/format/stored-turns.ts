/**
 * The lines of a group with fair delivery.
 *
 *   varint scan time in ms | varint base | of each line, in turn order: varint key hash | varint size class
 *   | varint parked messages | unless there are none: varint their lowest offset | set of offsets, from the base on
 */

import type { KeyTimes, Line, RetryKey, Turns } from '../../core/fairness/lines.ts';
import { firstOf } from '../../core/groups/offset-runs.ts';
import { joinBytes } from '../../wire/bytes.ts';
import { VarintReader } from '../../wire/varint.ts';
import { asCorrupt } from './corrupt-chunk.ts';
import { encodeVarints } from './encode-varints.ts';
import { encodeOffsetSet, readOffsetSet } from './offset-set.ts';

export function encodeTurns({ scanMs, lines }: Turns): Uint8Array {
  const firsts = lines.flatMap(({ runs }) => firstOf(runs) ?? []);
  const base = firsts.length === 0 ? 0 : Math.min(...firsts);
  const parts = lines.flatMap(({ hash, sizeClass, parked, runs }) => [
    encodeVarints([hash, sizeClass, ...(parked ? [parked.count, parked.from] : [0])]),
    encodeOffsetSet(runs, base),
  ]);
  return joinBytes([encodeVarints([scanMs, base]), ...parts]);
}

export function decodeTurns(bytes: Uint8Array): Turns {
  const reader = new VarintReader(bytes);
  try {
    const scanMs = reader.next('scan time');
    const base = reader.next('base');
    const lines = [readLine(reader, base)];
    while (reader.position < bytes.length) lines.push(readLine(reader, base));
    return { scanMs, lines };
  } catch (error) {
    throw asCorrupt(error, 'the lines of a group');
  }
}

/** varint hash of the rate | varint base in ms | varint clock | of each key: varint key hash | varint time. Times count from the base. */
export function encodeKeyTimes({ rateHash, clockMs, times }: KeyTimes): Uint8Array {
  const baseMs = Math.min(clockMs, ...times.values());
  const keys = [...times].flatMap(([hash, timeMs]) => [hash, timeMs - baseMs]);
  return encodeVarints([rateHash, baseMs, clockMs - baseMs, ...keys]);
}

export function decodeKeyTimes(bytes: Uint8Array): KeyTimes {
  const reader = new VarintReader(bytes);
  try {
    const rateHash = reader.next('rate');
    const baseMs = reader.next('base');
    const clockMs = baseMs + reader.next('clock');
    const times = new Map<number, number>();
    while (reader.position < bytes.length)
      times.set(reader.next('key hash'), baseMs + reader.next('time'));
    return { rateHash, clockMs, times };
  } catch (error) {
    throw asCorrupt(error, 'the times of the keys of a group');
  }
}

/** Of each key: varint key hash | varint 2 × count, or -2 × count - 1 if that is negative | varint due time + 1, or 0 | varint offset. */
export function encodeRetryKeys(keys: readonly RetryKey[]): Uint8Array {
  return encodeVarints(
    keys.flatMap(({ hash, count, dueMs, sample }) => [
      hash,
      count < 0 ? -2 * count - 1 : 2 * count,
      Number.isFinite(dueMs) ? dueMs + 1 : 0,
      sample,
    ]),
  );
}

export function decodeRetryKeys(bytes: Uint8Array): readonly RetryKey[] {
  const reader = new VarintReader(bytes);
  const keys: RetryKey[] = [];
  try {
    while (reader.position < bytes.length) keys.push(readRetryKey(reader));
    return keys;
  } catch (error) {
    throw asCorrupt(error, 'the keys with retries of a group');
  }
}

function readRetryKey(reader: VarintReader): RetryKey {
  const hash = reader.next('key hash');
  const count = reader.next('count');
  const due = reader.next('due time');
  return {
    hash,
    count: count % 2 === 0 ? count / 2 : -(count + 1) / 2,
    dueMs: due === 0 ? Number.POSITIVE_INFINITY : due - 1,
    sample: reader.next('offset'),
  };
}

function readLine(reader: VarintReader, base: number): Line {
  const hash = reader.next('key hash');
  const sizeClass = reader.next('size class');
  const count = reader.next('parked messages');
  const parked = count === 0 ? undefined : { from: reader.next('parked offset'), count };
  return { hash, sizeClass, runs: readOffsetSet(reader, base), parked };
}
