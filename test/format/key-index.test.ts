import { expect, test } from 'vitest';
import { streamId } from '../../lib/core/log/ids.ts';
import { CorruptChunk } from '../../lib/stores/format/corrupt-chunk.ts';
import { keyIndexName, parseKeyIndexName } from '../../lib/stores/format/object-key.ts';
import {
  bucketOf,
  decodeKeyIndex,
  decodeKeyIndexHead,
  encodeKeyIndex,
  fitsEntry,
  KeyIndexBuilder,
  placesIn,
} from '../../lib/stores/format/segments/key-index.ts';
import { encodeUlid } from '../../lib/stores/format/ulid.ts';

const ULID = encodeUlid(1_000, 'ab'.repeat(16));
const HASH = 0xffff_f805;
/** In the bucket of `HASH`. */
const NEIGHBOUR = 0x0000_0805;

/** A piece of 10 messages, with one block for each list of hashes. */
function indexOf(base: number, blocks: number[][], isIndexed = true) {
  const builder = new KeyIndexBuilder();
  for (const [at, hashes] of blocks.entries())
    builder.add({ base: base + at, start: 3 + 100 * at, size: 100 }, new Set(hashes));
  const piece = { ulid: ULID, count: 10, bytes: 900, indexStart: 800, isIndexed };
  return builder.finish([{ ...piece, base, end: base + 10 }]);
}

function lookUp({ bytes, indexStart }, span, hash: number) {
  const bucket = bucketOf(decodeKeyIndexHead(bytes.subarray(indexStart), span), hash);
  return placesIn(bytes.subarray(bucket.start, bucket.end), bucket, hash);
}

test('T25: a key index finds the blocks of a hash, and none of others in its bucket', () => {
  const base = 2 ** 47;
  const encoded = encodeKeyIndex([indexOf(base, [[HASH, 0], [NEIGHBOUR, 2_047], [HASH]])]);
  const basesOf = (hash) =>
    lookUp(encoded, { base, end: base + 10 }, hash).map((one) => one.base - base);

  expect([HASH, NEIGHBOUR, 0, 2_047, 7].map(basesOf)).toEqual([[0, 2], [1], [0], [1], []]);
  expect(Buffer.from(encoded.bytes.subarray(16, 32)).toString('hex')).toBe(
    ['ffff1f', '000000000080', '03000000', '640000'].join(''),
  );
});

test('T25: merged key indexes keep the order of blocks, and which pieces are indexed', () => {
  const first = encodeKeyIndex([indexOf(0, [[HASH]]), indexOf(10, [], false)]);
  const read = decodeKeyIndex(first.bytes, { ...first, base: 0, end: 20 });
  const merged = encodeKeyIndex([read, indexOf(20, [[NEIGHBOUR], [HASH]])]);
  const span = { base: 0, end: 30 };

  expect(lookUp(merged, span, HASH)).toEqual([
    { base: 0, start: 3, size: 100 },
    { base: 21, start: 103, size: 100 },
  ]);
  const { pieces } = decodeKeyIndex(merged.bytes, { ...merged, ...span });
  expect(pieces.map(({ base, isIndexed }) => [base, isIndexed])).toEqual([
    [0, true],
    [10, false],
    [20, true],
  ]);
});

test('T25: damage to a key index is detected, as is an index of other offsets', () => {
  const { bytes, indexStart } = encodeKeyIndex([indexOf(0, [[HASH]])]);
  const listed = { indexStart, base: 0, end: 10 };
  const flipped = (at) => Uint8Array.from(bytes, (byte, index) => (index === at ? ~byte : byte));

  for (const at of [
    0,
    indexStart - 1,
    indexStart,
    indexStart + 9,
    bytes.length - 5,
    bytes.length - 1,
  ])
    expect(() => decodeKeyIndex(flipped(at), listed)).toThrow(CorruptChunk);
  for (const length of [0, indexStart + 2, bytes.length - 1])
    expect(() => decodeKeyIndex(bytes.subarray(0, length), listed)).toThrow(CorruptChunk);
  expect(() => lookUp({ bytes: flipped(0), indexStart }, listed, HASH)).toThrow(CorruptChunk);
  for (const other of [{ base: 1 }, { end: 11 }])
    expect(() => decodeKeyIndex(bytes, { ...listed, ...other })).toThrow('covers other offsets');
});

test('T25: a key index takes no gap between pieces, and no block that is too large for an entry', () => {
  expect(() => encodeKeyIndex([indexOf(0, []), indexOf(11, [])])).toThrow('no piece at offset 10');
  expect([2 ** 24 - 1, 2 ** 24].map((size) => fitsEntry({ base: 0, start: 3, size }))).toEqual([
    true,
    false,
  ]);
});

test('T25: the name of a key index is parsed, and no other', () => {
  const id = streamId('1'.repeat(32));
  const name = keyIndexName(id, ULID);

  expect(parseKeyIndexName(name)).toEqual({ streamId: id, ulid: ULID });
  for (const other of [name.replace('/k/', '/c/'), `${name}-3`])
    expect(parseKeyIndexName(other)).toBeUndefined();
});
