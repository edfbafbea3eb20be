import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { noise } from '../support/noise.ts';
import {
  atOffsets,
  contentOf,
  packSegment,
  readSegment,
  readSegmentIndex,
} from '../support/segment-objects.ts';
import { wireRecord } from '../support/wire-records.ts';
import { blocksOf, chunk, KIB, single } from './built-segment.ts';

describe('a segment', () => {
  const anyChunks = fc.array(
    fc.record({
      records: fc.array(wireRecord, { minLength: 1, maxLength: 5 }),
      jsonChecked: fc.boolean(),
      wait: fc.oneof(fc.constant(0), fc.nat(100_000)),
      repeated: fc.oneof({ weight: 9, arbitrary: fc.constant(0) }, fc.constant(600 * KIB)),
    }),
    { minLength: 1, maxLength: 12 },
  );

  test('P10: round-trips arbitrary chunks', async () => {
    await fc.assert(
      fc.property(fc.maxSafeNat(), anyChunks, (start, parts) => {
        const first = Math.min(start, Number.MAX_SAFE_INTEGER - 1_000);
        let timeMs = 0;
        const chunks = parts.map(({ records, jsonChecked, wait, repeated }) => {
          timeMs += wait;
          const long = { body: new Uint8Array(repeated), contentType: 'text/plain' };
          return { ...contentOf([...records, long]), jsonChecked, timeMs };
        });
        const { object } = packSegment(first, chunks);
        const { first: from, end, blocks } = readSegmentIndex(object);

        expect(readSegment(object)).toEqual(atOffsets(first, chunks));
        expect({ from, end }).toEqual({ from: first, end: blocks.at(-1)?.end });
        expect(end).toBe(first + chunks.reduce((sum, { count }) => sum + count, 0));
      }),
      { numRuns: 40 },
    );
  });

  test('never splits a chunk, so one of 4 MiB gets its own block', () => {
    const large = chunk(...Array.from({ length: 4 }, () => noise(KIB * KIB)));
    const chunks = [single(10), large, single(10), single(10)];

    expect(blocksOf(chunks)).toEqual([1, 4, 2]);
    expect(readSegment(packSegment(0, chunks).object)).toEqual(atOffsets(0, chunks));
  });
});
