import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type BatchEntry,
  batchCount,
  culprit,
  encodeBatch,
  outcomes,
  parsePublishResponse,
  publishAnswerOf,
} from '../../lib/client/publish/publish-batch.ts';
import { ClientError } from '../../lib/client/shared/client-error.ts';
import { decodeFrames } from '../../lib/wire/frame.ts';
import { REQUEST_BYTES_MAX } from '../../lib/wire/request-limits.ts';

const entriesOf = (sizes: readonly number[], ids?: readonly number[]): BatchEntry[] =>
  sizes.map((size, index) => {
    const id = ids?.[index];
    return { record: new Uint8Array(size), ...(id !== undefined && { id }) };
  });

describe('a batch', () => {
  test('P6: fills a request without exceeding its limits', async () => {
    const size = fc.oneof(fc.nat(100), fc.nat(1_100_000));
    await fc.assert(
      fc.property(
        fc.array(size, { minLength: 1 }),
        fc.integer({ min: 1, max: 9 }),
        (sizes, max) => {
          const entries = entriesOf(
            sizes,
            sizes.map((_, index) => 2 ** 52 + index * 2 ** 46),
          );
          const count = batchCount(entries, max);

          expect(count).toBeGreaterThanOrEqual(1);
          expect(count).toBeLessThanOrEqual(max);
          const { body } = encodeBatch(entries.slice(0, count));
          expect(body.length).toBeLessThanOrEqual(REQUEST_BYTES_MAX);
          if (count === sizes.length || count === max) return;
          const spareBytes = REQUEST_BYTES_MAX - body.length;
          expect(sizes[count]).toBeGreaterThan(spareBytes - 200);
        },
      ),
      { numRuns: 30 },
    );
  });

  test('D4: carries publishing ids only for a named publisher', () => {
    const [named] = decodeFrames(encodeBatch(entriesOf([3, 4], [7, 9])).body);
    const [unnamed] = decodeFrames(encodeBatch(entriesOf([3, 4])).body);

    expect(named).toEqual({ count: 2, records: new Uint8Array(7), publishingIds: [7, 9] });
    expect(unnamed).toEqual({ count: 2, records: new Uint8Array(7) });
  });
});

describe('a publish response maps to per-message outcomes', () => {
  const stored = (offset: number) => ({ outcome: 'stored', offset });
  const duplicate = (offset?: number) => ({ outcome: 'duplicate', offset });

  test.each([
    [
      'all are stored',
      { start: 5, end: 8, stored: 3, duplicates: 0 },
      [stored(5), stored(6), stored(7)],
    ],
    [
      'D4: the first ones are duplicates',
      { start: 5, end: 6, stored: 1, duplicates: 2 },
      [duplicate(), duplicate(), stored(5)],
    ],
    [
      'D5: all are a retry of the latest request',
      { start: 5, end: 8, stored: 0, duplicates: 3 },
      [duplicate(5), duplicate(6), duplicate(7)],
    ],
    [
      'D5 M7: the latest request had stored some of them',
      { start: 5, end: 6, stored: 0, duplicates: 3 },
      [duplicate(), duplicate(), duplicate()],
    ],
    [
      'M7: a middle one is deduplicated by value',
      { start: 5, end: 7, stored: 2, duplicates: 1, deduplicated: [1] },
      [stored(5), duplicate(), stored(6)],
    ],
    [
      'D4 M7: the first is a duplicate by id, and the last by value',
      { start: 5, end: 6, stored: 1, duplicates: 2, deduplicated: [2] },
      [duplicate(), stored(5), duplicate()],
    ],
    [
      'D5: all are duplicates',
      { start: null, end: null, stored: 0, duplicates: 3 },
      [duplicate(), duplicate(), duplicate()],
    ],
  ])('%s', (_what, response, expected) => {
    const actual = outcomes(entriesOf([1, 1, 1]), {
      deduplicated: [],
      held: new Map(),
      ...response,
      streamId: 'x',
    });

    expect(actual.map(({ outcome, offset }) => ({ outcome, offset }))).toEqual(expected);
  });

  test.each([
    ['nothing', ''],
    ['not an object', '7'],
    ['a wrong count', '{"start":0,"end":2,"stored":2,"duplicates":0}'],
    ['a non-numeric offset', '{"start":"0","end":3,"stored":3,"duplicates":0}'],
  ])('unless it is invalid: %s', (_what, text) => {
    expect(() => publishAnswerOf(parsePublishResponse(new TextEncoder().encode(text)), 3)).toThrow(
      ClientError,
    );
  });
});

test.each([
  ['messages[2]', 2],
  ['messages[0].headers.CC', 0],
  ['line 1', 0],
  ['line 3.delay_ms', 2],
  ['line 4.key', undefined],
  ['messages[3]', undefined],
  ['messages', undefined],
  ['publisher', undefined],
  [7, undefined],
])('P6: the error field %s maps to index %s of three messages', (field, index) => {
  expect(culprit(new ClientError('', { code: 'x', details: { field } }), 3)).toBe(index);
});
