/** The stored lines of fair delivery. */
import { expect, test } from 'vitest';
import { keyHash } from '../../lib/core/fairness/lines.ts';
import { CorruptChunk } from '../../lib/stores/format/corrupt-chunk.ts';
import { decodeTurns, encodeTurns } from '../../lib/stores/format/stored-turns.ts';

const TURNS = {
  scanMs: 9,
  lines: [
    { hash: 5, sizeClass: 7, runs: [{ first: 20, count: 3 }] },
    { hash: 6, sizeClass: 8, runs: [], parked: { from: 30, count: 4 } },
  ],
};
const BYTES = Uint8Array.of(9, 20, 5, 7, 0, 2, 0, 3, 6, 8, 4, 30, 0);

test('lines have fixed bytes', () => {
  expect([...encodeTurns(TURNS)]).toEqual([...BYTES]);
  expect(decodeTurns(BYTES)).toEqual(TURNS);
});

test('a line that is cut short is reported as damaged', () => {
  expect(() => decodeTurns(BYTES.subarray(0, -1))).toThrow(CorruptChunk);
});

test('the hash of a key is FNV-1a', () => {
  expect(keyHash(Buffer.from('foobar'))).toBe(0xbf9c_f968);
});
