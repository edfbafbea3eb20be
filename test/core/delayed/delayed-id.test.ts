import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  delayedId,
  delayedIdAfter,
  dueMsOf,
  parseDelayedId,
} from '../../../lib/core/delayed/delayed-id.ts';

const times = fc.integer({ min: 0, max: 2 ** 48 - 2 });
const arrivals = fc.bigInt({ min: 0n, max: 2n ** 128n - 1n });
const hex = (number: bigint) => number.toString(16).padStart(32, '0');

test('L4: ids sort by due time, then by arrival', async () => {
  const ids = fc.tuple(times, arrivals);
  await fc.assert(
    fc.property(ids, ids, ([dueA, cameA], [dueB, cameB]) => {
      const isBefore = dueA < dueB || (dueA === dueB && cameA < cameB);
      expect(delayedId(dueA, hex(cameA)) < delayedId(dueB, hex(cameB))).toBe(isBefore);
    }),
  );
});

test('L4: an id sorts below delayedIdAfter(time) exactly when it is due', async () => {
  await fc.assert(
    fc.property(times, times, arrivals, (dueMs, nowMs, came) => {
      const id = delayedId(dueMs, hex(came));
      expect(id < delayedIdAfter(nowMs)).toBe(dueMs <= nowMs);
      expect([dueMsOf(id), parseDelayedId(id)]).toEqual([dueMs, id]);
    }),
  );
});

test.each(['', '0', 'x'.repeat(44), '0'.repeat(43), '0'.repeat(45), 'A'.repeat(44)])(
  'L10: %j is not an id',
  (text) => {
    expect(parseDelayedId(text)).toBeUndefined();
  },
);
