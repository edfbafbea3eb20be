import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { withRestore } from '../../../lib/core/log/restores.ts';
import {
  eventSourceIdOf,
  parseEventSourceId,
  parseSourceId,
  restorePoint,
  sourceIdOf,
} from '../../../lib/core/log/source-id.ts';

const streamId = 'a'.repeat(32);
const restored = (...points) =>
  points.reduce(
    (stream, next, index) => ({
      streamId,
      restores: withRestore(stream, { at: 1_000 + index, next, inEventIds: true }),
    }),
    { streamId },
  );
const pointOf = (stream, seen) => restorePoint(stream, parseSourceId(sourceIdOf(seen)));

/** Each step restores any earlier history at any of its offsets, and appends to it. */
function histories(steps) {
  const all = [{ streamId, messages: ['a', 'b', 'c', 'd'] }];
  for (const [index, { parent, kept, added }] of steps.entries()) {
    const backup = all.at(-1 - (parent % all.length));
    const oldest = backup.restores?.at(-1).next ?? 0;
    const next = oldest + (kept % (backup.messages.length - oldest + 1));
    all.push({
      streamId,
      restores: withRestore(backup, { at: 1_000 + index, next }),
      messages: [...backup.messages.slice(0, next), ...Array(added).fill(index)],
    });
  }
  return all;
}

test('O23: below the point, any two histories of a stream have the same messages', async () => {
  const parent = fc.oneof({ weight: 4, arbitrary: fc.constant(0) }, fc.nat(20));
  const step = fc.record({ parent, kept: fc.nat(20), added: fc.nat(5) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 24, size: 'max' }), (steps) => {
      const all = histories(steps);
      const stream = all.at(-1);
      for (const seen of all) {
        const point = pointOf(stream, seen);
        expect(point === undefined).toBe(seen === stream);
        expect(stream.messages.slice(0, point)).toEqual(seen.messages.slice(0, point));
      }
    }),
    { seed: 1, numRuns: 100 },
  );
});

test('O23: a reader goes back no further than the restores that it missed', () => {
  expect(pointOf(restored(2, 7, 9), restored(2))).toBe(7);
  const many = Array.from({ length: 20 }, (_, index) => index);
  expect(pointOf(restored(...many, 50), restored(...many))).toBe(50);
  expect(sourceIdOf(restored(...many))).toHaveLength(
    sourceIdOf(restored(...many.slice(-8))).length,
  );
});

test('O23: a restore that 0.5.0 recorded changes the source id, but moves no reader and no event id', () => {
  const stream = { streamId, restores: [{ at: 1_000, next: 5 }] };

  expect(sourceIdOf(stream)).not.toBe(sourceIdOf({ streamId }));
  expect(pointOf(stream, { streamId })).toBeUndefined();
  expect(eventSourceIdOf(stream)).toBe(streamId);
  expect(restorePoint(stream, parseEventSourceId(streamId))).toBeUndefined();
});

test.for(['', 'a'.repeat(31), `${streamId}-`, `${streamId}-1`, `${streamId}${'-1_1'.repeat(9)}`])(
  'O22: %j is no source id',
  (text) => expect(parseSourceId(text)).toBeUndefined(),
);
