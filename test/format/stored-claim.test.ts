import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { equalClaims } from '../../lib/core/groups/group-change.ts';
import { NO_REQUEST } from '../../lib/core/groups/group-state.ts';
import { runOf } from '../../lib/core/groups/offset-runs.ts';
import { CorruptChunk } from '../../lib/stores/format/corrupt-chunk.ts';
import { decodeClaim, encodeClaim } from '../../lib/stores/format/stored-claim.ts';
import { at } from '../support/batches.ts';
import { someClaim } from '../support/groups/delivery-values.ts';

test('a claim round-trips', async () => {
  await fc.assert(
    fc.property(someClaim, (claim) => {
      expect(decodeClaim(encodeClaim(claim), claim.n, 'it')).toEqual(claim);
    }),
  );
});

test('claims are equal exactly when their encodings are', async () => {
  await fc.assert(
    fc.property(someClaim, someClaim, fc.boolean(), (claim, other, isSame) => {
      const second = isSame ? { ...claim } : { ...other, n: claim.n };
      const areEqual = Buffer.from(encodeClaim(claim)).equals(encodeClaim(second));
      expect(areEqual).toBe(equalClaims(claim, second));
    }),
  );
});

const usual = {
  n: 7,
  order: 1,
  request: '0123456789abcdef',
  runs: runOf(5_000, 5_100),
  first: at(5_000),
  end: at(5_100),
  revision: 0,
  deadlineMs: 1_795_946_400_000,
  expiries: 0,
  ofRows: false,
  isSingle: false,
};

test('one run takes 23 bytes', () => {
  expect(encodeClaim(usual)).toHaveLength(23);
  expect(encodeClaim({ ...usual, request: NO_REQUEST })).toHaveLength(15);
});

test('a truncated or overlong claim is rejected by name', () => {
  const encoded = encodeClaim(usual);
  for (let length = 0; length < encoded.length; length++) {
    expect(() => decodeClaim(encoded.subarray(0, length), 7, 'claim 7')).toThrow(CorruptChunk);
  }
  expect(() => decodeClaim(Uint8Array.of(...encoded, 0), 7, 'claim 7')).toThrow('claim 7');
});
