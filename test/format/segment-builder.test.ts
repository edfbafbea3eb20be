import { describe, expect, test } from 'vitest';
import { SegmentBuilder } from '../../lib/stores/format/segments/segment-builder.ts';
import { batchOf } from '../support/batches.ts';
import {
  atOffsets,
  packSegment,
  readSegment,
  readSegmentIndex,
} from '../support/segment-objects.ts';
import { blocksOf, chunk, KIB, NOW_MS, single } from './built-segment.ts';

describe('a segment', () => {
  test('of ten thousand single-message chunks has two blocks', () => {
    const chunks = Array.from({ length: 10_000 }, (_, n) => ({
      ...batchOf(`${n}`),
      timeMs: NOW_MS + n,
    }));
    const { object } = packSegment(7, chunks);

    expect(blocksOf(chunks)).toEqual([8_192, 1_808]);
    expect(readSegment(object)).toEqual(atOffsets(7, chunks));
  });

  test.each([
    ['four chunks just above 256 KiB', [256, 256, 256, 256, 1], [4, 1]],
    ['two chunks of 600 KiB', [600, 600, 600], [2, 1]],
    ['two chunks that are too large together', [900, 500], [1, 1]],
    ['exactly the size that closes a block', [1_024, 1], [1, 1]],
  ])('has blocks of about 1 MiB: %s', (_what, sizesKib, messages) => {
    expect(blocksOf(sizesKib.map((kib) => single(kib * KIB)))).toEqual(messages);
  });

  test('has an index entry that describes each block', () => {
    const chunks = [
      { ...chunk('a', 'bc'), timeMs: 5 },
      { ...single(KIB * KIB), timeMs: 5 },
      { ...chunk('d'), timeMs: 9 },
      { ...chunk('ef'), timeMs: 11 },
    ];
    const { object, indexStart } = packSegment(40, chunks);
    const summary = {
      values: new Uint8Array(0),
      keys: new Uint8Array(0),
      headers: new Uint8Array(0),
      hasUnfiltered: true,
      isPublic: true,
    };
    const header = 3;
    const [one, two] = readSegmentIndex(object).blocks.map(({ size }) => size);
    if (one === undefined || two === undefined) throw new Error('no blocks');

    expect(readSegmentIndex(object)).toEqual({
      first: 40,
      end: 45,
      blocks: [
        {
          base: 40,
          end: 43,
          firstTimeMs: 5,
          lastTimeMs: 5,
          bytes: 3 + KIB * KIB,
          start: header,
          size: one,
          summary,
        },
        {
          base: 43,
          end: 45,
          firstTimeMs: 9,
          lastTimeMs: 11,
          bytes: 3,
          start: header + one,
          size: two,
          summary,
        },
      ],
    });
    expect(indexStart).toBe(header + one + two);
  });

  test('compresses compressible records', () => {
    const { object } = packSegment(0, [chunk('earthquake '.repeat(10_000))]);

    expect(object.length).toBeLessThan(500);
  });
});

describe('a builder', () => {
  test('emits bytes when a block is complete, and counts them', () => {
    const builder = new SegmentBuilder(3);
    const sizes = [10, 700 * KIB, 700 * KIB, 10].map((size) => builder.add(single(size)).length);

    expect(sizes).toEqual([0, 0, builder.encodedBytes, 0]);
    expect(builder.encodedBytes).toBeGreaterThan(700 * KIB);
    expect(builder.end).toBe(7);
  });

  test("reports the object's size and where its index begins", () => {
    const builder = new SegmentBuilder(0);
    const emitted = builder.add(single(2 * KIB * KIB)).length + builder.add(single(10)).length;
    const { rest, indexStart, bytes } = builder.finish();

    expect(bytes).toBe(emitted + rest.length);
    expect(indexStart).toBe(builder.encodedBytes);
  });

  test('copies its input, so the caller can overwrite it', () => {
    const original = chunk('as it was');
    const builder = new SegmentBuilder(0);
    builder.add({ ...original, records: original.records });
    const kept = original.records.slice();
    original.records.fill(0);

    const object = builder.finish().rest;
    expect(readSegment(object)).toEqual(atOffsets(0, [{ ...original, records: kept }]));
  });

  test.each([
    ['no messages', { ...chunk('a'), count: 0, records: new Uint8Array(0) }],
    ['a count that differs from its records', { ...chunk('a', 'b'), count: 1 }],
    ['older than the previous one', { ...chunk('a'), timeMs: NOW_MS - 1 }],
  ])('rejects an invalid chunk: %s', (_what, wrong) => {
    const builder = new SegmentBuilder(0);
    builder.add(chunk('x'));

    expect(() => builder.add(wrong)).toThrow(Error);
  });

  test('rejects a segment without messages', () => {
    expect(() => new SegmentBuilder(0).finish()).toThrow('at least one message');
  });
});
