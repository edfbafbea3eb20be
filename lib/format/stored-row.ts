/**
 * A delivery row's stored form. It is canonical because conditional writes compare the bytes.
 *
 *   varint epoch | varint state: 0 ready, 1 deferred, 2 dead | varint due in ms | varint failures | varint expiries
 *   | varint delays | reason | varint entries | of each: varint ms, reason | set of offsets, from 0 on
 *   | unless all are empty: varint 2 × lane + 1 if parked | key hash as a reason | varint merged parts
 *   | of each: reason, entries and set of offsets as above | optional varint rank
 *   reason: varint bytes | UTF-8
 */
import { assert } from '../core/assert.ts';
import type { DeliveryRow, Failure, RowPart, RowState } from '../core/groups/delivery-row.ts';
import { joinBytes } from '../wire/bytes.ts';
import { VarintReader } from '../wire/varint.ts';
import { asCorrupt, CorruptChunk } from './corrupt-chunk.ts';
import { encodeVarints } from './encode-varints.ts';
import { encodeOffsetSet, readOffsetSet } from './offset-set.ts';

const STATES: readonly RowState[] = ['ready', 'deferred', 'dead'];

export function encodeRow(row: DeliveryRow): Uint8Array {
  const { epoch, state, dueMs, failures, expiries, delays, lane = 0, key = '', merged = [] } = row;
  const place = 2 * lane + (row.isParked ? 1 : 0);
  const numbers = [epoch, STATES.indexOf(state), dueMs, failures, expiries, delays];
  assert(
    numbers.every((n) => Number.isSafeInteger(n) && n >= 0),
    'row numbers must be non-negative safe integers',
  );
  const hasExtension = place + key.length + merged.length > 0;
  const extension = hasExtension
    ? [
        encodeVarints([place]),
        ...encodeText(key),
        encodeVarints([merged.length]),
        ...merged.flatMap(encodePart),
        encodeVarints(row.rank === undefined ? [] : [row.rank]),
      ]
    : [];
  return joinBytes([encodeVarints(numbers), ...encodePart(row), ...extension]);
}

function encodePart({ reason, history, runs }: RowPart): readonly Uint8Array[] {
  return [
    ...encodeText(reason),
    encodeVarints([history.length]),
    ...history.flatMap((one) => [encodeVarints([one.atMs]), ...encodeText(one.reason)]),
    encodeOffsetSet(runs, 0),
  ];
}

/** `label` names the row in the {@link CorruptChunk} that is thrown on any damage. */
export function decodeRow(encoded: Uint8Array, label: string): DeliveryRow {
  try {
    return decode(new VarintReader(encoded));
  } catch (error) {
    throw asCorrupt(error, label);
  }
}

function decode(reader: VarintReader): DeliveryRow {
  const epoch = reader.next('epoch');
  const state = STATES[reader.next('state')];
  if (state === undefined) throw new CorruptChunk('unknown row state');
  const dueMs = reader.next('due');
  const failures = reader.next('failures');
  const expiries = reader.next('expiries');
  const delays = reader.next('delays');
  const row = { ...readPart(reader), state, dueMs, epoch, failures, expiries, delays };
  if (reader.position === reader.source.length) return row;
  const place = reader.next('place');
  const key = readText(reader);
  const merged: RowPart[] = [];
  for (let left = reader.next('parts'); left > 0; left--) merged.push(readPart(reader));
  const isRetry = place === 1 && reader.position < reader.source.length;
  const rank = isRetry && { rank: reader.next('rank') };
  if (reader.position !== reader.source.length || place + key.length + merged.length === 0)
    throw new CorruptChunk('trailing bytes after the row');
  return {
    ...row,
    ...(place % 2 === 1 && { isParked: true }),
    ...(place > 1 && { lane: Math.floor(place / 2) }),
    ...(key !== '' && { key }),
    ...(merged.length > 0 && { merged }),
    ...rank,
  };
}

function readPart(reader: VarintReader): RowPart {
  const reason = readText(reader);
  const history: Failure[] = [];
  for (let left = reader.next('entries'); left > 0; left--) {
    history.push({ atMs: reader.next('time'), reason: readText(reader) });
  }
  const runs = readOffsetSet(reader, 0);
  if (runs.length === 0) throw new CorruptChunk('a delivery row has no messages');
  return { runs, reason, history };
}

function encodeText(text: string): readonly Uint8Array[] {
  const bytes = new TextEncoder().encode(text);
  return [encodeVarints([bytes.length]), bytes];
}

function readText(reader: VarintReader): string {
  const bytes = reader.take(reader.next('bytes of a reason'), 'reason');
  return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
}
