/**
 * A delivery row's stored form. It is canonical because conditional writes compare the bytes.
 *
 *   varint epoch | varint state: 0 ready, 1 deferred, 2 dead | varint due in ms | varint failures | varint expiries
 *   | varint delays | reason | varint entries | of each: varint ms, reason | set of offsets, from 0 on
 *   | unless all are empty: varint 2 × lane + 1 if parked | key hash as a reason | varint merged parts
 *   | of each: reason, entries and set of offsets as above | optional varint rank
 *   reason: varint bytes | UTF-8
 */
import { assert } from '../../core/assert.ts';
import type { DeliveryRow, Failure, RowPart, RowState } from '../../core/groups/delivery-row.ts';
import {
  AT_ONCE,
  isQueueRetry,
  KEY_RETRIES_FROM,
  LINE_ROWS_FROM,
} from '../../core/groups/delivery-row.ts';
import { LAST_RANK } from '../../core/queues/queue-state.ts';
import { joinBytes } from '../../wire/bytes.ts';
import { VarintReader } from '../../wire/varint.ts';
import { asCorrupt, CorruptChunk } from './corrupt-chunk.ts';
import { encodeVarints } from './encode-varints.ts';
import { encodeOffsetSet, readOffsetSet } from './offset-set.ts';

/** Tells a retry's owner from the hash of a deferred row's key, which has only hex digits. */
const OWNER_MARK = '#';
const STATES: readonly RowState[] = ['ready', 'deferred', 'dead'];

/** The stored fields that hold one of several fields of a row, in both stores. */
interface PackedFields {
  /** The row's position in the index of parked rows: its line, the rank of a queue's row that is due at once, or else its time. */
  readonly dueMs: number;
  /** Set if `dueMs` is a time. */
  readonly rank: number | undefined;
  /** `blockedBy` of a dead row, or the `owner` of a retry. */
  readonly key: string | undefined;
}

export function packFields(row: DeliveryRow): PackedFields {
  const owner = row.owner && `${OWNER_MARK}${row.owner.hash} ${row.owner.sizeClass}`;
  const key = row.state === 'dead' ? row.blockedBy : (owner ?? row.key);
  if (row.line !== undefined) return { dueMs: LINE_ROWS_FROM + row.line, rank: undefined, key };
  if (isQueueRetry(row)) return { dueMs: row.dueMs, rank: row.rank, key };
  return { dueMs: row.rank ?? row.dueMs, rank: undefined, key };
}

export function unpackFields(
  state: RowState,
  { dueMs, rank, key }: PackedFields,
): Pick<DeliveryRow, 'dueMs' | 'rank' | 'key' | 'blockedBy' | 'line' | 'owner'> {
  const named = key ? namedBy(state, key) : {};
  if (dueMs >= LINE_ROWS_FROM) return { ...named, dueMs: AT_ONCE, line: dueMs - LINE_ROWS_FROM };
  if (rank !== undefined) return { ...named, dueMs, rank };
  if (state === 'ready' && dueMs <= LAST_RANK) return { ...named, dueMs: AT_ONCE, rank: dueMs };
  return { ...named, dueMs };
}

function namedBy(state: RowState, key: string): Pick<DeliveryRow, 'key' | 'blockedBy' | 'owner'> {
  if (state === 'dead') return { blockedBy: key };
  if (!key.startsWith(OWNER_MARK)) return { key };
  const [hash = 0, sizeClass = 0] = key.slice(1).split(' ').map(Number);
  return { owner: { hash, sizeClass } };
}

/** Set for a retry under its key: its position in the index, which then orders by the packed `dueMs`. */
export function keyPositionOf({ isParked, owner }: DeliveryRow): number | undefined {
  return isParked && owner ? KEY_RETRIES_FROM + owner.hash : undefined;
}

export function encodeRow(row: DeliveryRow): Uint8Array {
  const { epoch, state, failures, expiries, delays, lane = 0, merged = [] } = row;
  const { dueMs, rank, key = '' } = packFields(row);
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
        encodeVarints(rank === undefined ? [] : [rank]),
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
  const row = { ...readPart(reader), state, epoch, failures, expiries, delays };
  if (reader.position === reader.source.length)
    return { ...row, ...unpackFields(state, { dueMs, rank: undefined, key: undefined }) };
  const place = reader.next('place');
  const key = readText(reader);
  const merged: RowPart[] = [];
  for (let left = reader.next('parts'); left > 0; left--) merged.push(readPart(reader));
  const isRetry = place === 1 && reader.position < reader.source.length;
  const rank = isRetry ? reader.next('rank') : undefined;
  if (reader.position !== reader.source.length || place + key.length + merged.length === 0)
    throw new CorruptChunk('trailing bytes after the row');
  return {
    ...row,
    ...(place % 2 === 1 && { isParked: true }),
    ...(place > 1 && { lane: Math.floor(place / 2) }),
    ...(merged.length > 0 && { merged }),
    ...unpackFields(state, { dueMs, rank, key }),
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
