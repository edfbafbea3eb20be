/**
 * A claim's stored form, without its number. It is compact because every claim and settlement rewrites the group's
 * item, and canonical because conditional writes compare the bytes.
 *
 *   varint revision | varint deadline in ms | varint 16 × expiries + 8 if a request is named + 4 if a part was settled
 *   + 2 if it is of one message + 1 if that has a row | varint order of the member | [8 bytes of the request]
 *   | [8 bytes of the settlement] | varint first | varint end − first | set of offsets, from first on
 *   | 8 bytes for each earlier settlement
 */
import { assert } from '../../core/assert.ts';
import { type Claim, NO_REQUEST } from '../../core/groups/group-state.ts';
import { offset } from '../../core/log/ids.ts';
import { joinBytes } from '../../wire/bytes.ts';
import { VarintReader } from '../../wire/varint.ts';
import { asCorrupt, CorruptChunk } from './corrupt-chunk.ts';
import { encodeVarints } from './encode-varints.ts';
import { encodeOffsetSet, readOffsetSet } from './offset-set.ts';

const HASH_BYTES = 8;
const FLAGS = { request: 8, last: 4, single: 2, rows: 1 } as const;

export function encodeClaim(claim: Claim): Uint8Array {
  const { request, last, first, end } = claim;
  const hasRequest = request !== NO_REQUEST;
  const flags =
    (hasRequest ? FLAGS.request : 0) +
    (last === undefined ? 0 : FLAGS.last) +
    (claim.isSingle ? FLAGS.single : 0) +
    (claim.ofRows ? FLAGS.rows : 0);
  return joinBytes([
    encodeVarints([claim.revision, claim.deadlineMs, 16 * claim.expiries + flags, claim.order]),
    ...(hasRequest ? [hashBytes(request)] : []),
    ...(last === undefined ? [] : [hashBytes(last)]),
    encodeVarints([first, end - first]),
    encodeOffsetSet(claim.runs, first),
    ...(claim.earlier ?? []).map(hashBytes),
  ]);
}

/** `label` names the claim in the {@link CorruptChunk} that is thrown on any damage. */
export function decodeClaim(encoded: Uint8Array, n: number, label: string): Claim {
  try {
    return decode(new VarintReader(encoded), n);
  } catch (error) {
    throw asCorrupt(error, label);
  }
}

function decode(reader: VarintReader, n: number): Claim {
  const revision = reader.next('revision');
  const deadlineMs = reader.next('deadline');
  const expiriesAndFlags = reader.next('flags');
  const flags = expiriesAndFlags % 16;
  const order = reader.next('order');
  const request = flags & FLAGS.request ? readHash(reader) : NO_REQUEST;
  const last = flags & FLAGS.last ? { last: readHash(reader) } : {};
  const first = offset(reader.next('first'));
  const end = offset(first + reader.next('length'));
  const runs = readOffsetSet(reader, first);
  const earlier: string[] = [];
  while (flags & FLAGS.last && reader.position < reader.source.length)
    earlier.push(readHash(reader));
  if (reader.position !== reader.source.length)
    throw new CorruptChunk('trailing bytes after the claim');
  return {
    n,
    order,
    request,
    runs,
    first,
    end,
    revision,
    deadlineMs,
    expiries: Math.floor(expiriesAndFlags / 16),
    ofRows: (flags & FLAGS.rows) > 0,
    isSingle: (flags & FLAGS.single) > 0,
    ...last,
    ...(earlier.length > 0 && { earlier }),
  };
}

export function hashBytes(hex: string): Uint8Array {
  assert(/^[0-9a-f]{16}$/.test(hex), () => `${hex} is not 16 lower-case hex digits`);
  return new Uint8Array(Buffer.from(hex, 'hex'));
}

function readHash(reader: VarintReader): string {
  return Buffer.from(reader.take(HASH_BYTES, 'hash')).toString('hex');
}
