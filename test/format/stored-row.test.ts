import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { equalRows } from '../../lib/core/groups/group-change.ts';
import { CorruptChunk } from '../../lib/stores/format/corrupt-chunk.ts';
import { decodeRow, encodeRow } from '../../lib/stores/format/stored-row.ts';
import { someRow } from '../support/groups/delivery-values.ts';

test('a row round-trips', async () => {
  await fc.assert(
    fc.property(someRow, (row) => {
      expect(decodeRow(encodeRow(row), 'it')).toEqual(row);
    }),
  );
});

test('rows are equal exactly when their encodings are', async () => {
  await fc.assert(
    fc.property(someRow, someRow, fc.boolean(), (row, other, isSame) => {
      const second = isSame ? { ...row } : other;
      const areEqual = Buffer.from(encodeRow(row)).equals(encodeRow(second));
      expect(areEqual).toBe(equalRows(row, second));
    }),
  );
});

test('a truncated or overlong row is rejected by name', async () => {
  await fc.assert(
    fc.property(someRow, fc.nat(), (row, cut) => {
      const encoded = encodeRow(row);
      const short = encoded.subarray(0, cut % encoded.length);
      expect(() => decodeRow(short, 'row 3')).toThrow(CorruptChunk);
      expect(() => decodeRow(Uint8Array.of(...encoded, 0), 'row 3')).toThrow('row 3');
    }),
  );
});

test.each([
  ['an unknown state', [1, 3, 0, 0, 0, 0, 0, 0, 2, 0, 1]],
  ['no messages', [1, 0, 0, 0, 0, 0, 0, 0, 0]],
  ['a reason that is not UTF-8', [1, 0, 0, 0, 0, 0, 1, 0xff, 0, 2, 0, 1]],
])('rejects %s', (_what, bytes) => {
  expect(() => decodeRow(Uint8Array.from(bytes), 'row 3')).toThrow(CorruptChunk);
});
