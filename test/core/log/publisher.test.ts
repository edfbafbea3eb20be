import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { AssertionFailed } from '../../../lib/core/assert.ts';
import {
  applyStored,
  evaluatePublisher,
  type PublisherRecord,
  planEviction,
} from '../../../lib/core/log/publisher.ts';
import { at, publisherName } from '../../support/batches.ts';

const NAME = publisherName('p');
const claim = (ids: readonly number[], epoch?: number) => ({
  name: NAME,
  ids,
  ...(epoch !== undefined && { epoch }),
});
const record: PublisherRecord = {
  highestId: 14,
  latest: { firstId: 10, count: 5, start: at(50), end: at(55) },
};

describe('the verdict on publishing ids', () => {
  test.for([
    ['of an unknown publisher', undefined, [0], { kind: 'new', duplicates: 0 }],
    ['with any first id', undefined, [41, 77], { kind: 'new', duplicates: 0 }],
    ['above the highest', record, [15], { kind: 'new', duplicates: 0 }],
    ['with a gap', record, [100, 2 ** 53 - 1], { kind: 'new', duplicates: 0 }],
    ['that are partly duplicates', record, [13, 14, 15, 20], { kind: 'new', duplicates: 2 }],
    ['at the highest', record, [14], { kind: 'duplicate' }],
    ['below the highest', record, [1, 2], { kind: 'duplicate' }],
    [
      'that repeat the latest request',
      record,
      [10, 11, 12, 13, 14],
      { kind: 'duplicate', range: { start: 50, end: 55 } },
    ],
    ['that are a prefix of the latest request', record, [10, 11], { kind: 'duplicate' }],
    [
      "that only match the latest request's count",
      record,
      [9, 10, 11, 12, 13],
      { kind: 'duplicate' },
    ],
  ] as const)('D2 D3 D4 D5: %s', ([, stored, ids, verdict]) => {
    expect(evaluatePublisher(stored, claim(ids))).toEqual(verdict);
  });

  test.each([
    [undefined, 1, 'new'],
    [undefined, undefined, 'new'],
    [2, 1, 'fenced'],
    [2, undefined, 'fenced'],
    [2, 2, 'new'],
    [2, 3, 'new'],
    [0, undefined, 'fenced'],
    [0, 0, 'new'],
  ] as const)('D11: stored epoch %s, sent epoch %s: %s', (stored, claimed, kind) => {
    const verdict = evaluatePublisher(
      { ...record, ...(stored !== undefined && { epoch: stored }) },
      claim([15], claimed),
    );

    expect(verdict).toEqual(kind === 'new' ? { kind, duplicates: 0 } : { kind, epoch: stored });
  });

  test('D11: a fenced publisher is rejected whether or not its ids are duplicates', () => {
    for (const ids of [[14], [15], [10, 11, 12, 13, 14]]) {
      expect(evaluatePublisher({ ...record, epoch: 2 }, claim(ids, 1)).kind).toBe('fenced');
    }
  });
});

describe('the record after messages were stored', () => {
  const stored = { start: 60, end: 62 };

  test('D1 D5: has the highest id and the offsets of the request', () => {
    expect(applyStored(record, claim([13, 14, 15, 20]), stored)).toEqual({
      highestId: 20,
      latest: { firstId: 13, count: 4, start: 60, end: 62 },
    });
  });

  test('D11: keeps the epoch unless another one is sent', () => {
    const previous = { ...record, epoch: 2 };

    expect(applyStored(previous, claim([15]), stored).epoch).toBe(2);
    expect(applyStored(previous, claim([15], 3), stored).epoch).toBe(3);
    expect(applyStored(undefined, claim([15], 0), stored).epoch).toBe(0);
    expect(applyStored(undefined, claim([15]), stored)).not.toHaveProperty('epoch');
  });

  test('fails an assertion for an id that does not increase, or for no ids', () => {
    expect(() => applyStored(record, claim([14]), stored)).toThrow(AssertionFailed);
    expect(() => applyStored(undefined, claim([]), stored)).toThrow(AssertionFailed);
  });

  test('D2: each id is stored once, however a publisher retries', async () => {
    const requests = fc.array(fc.tuple(fc.nat(20), fc.integer({ min: 1, max: 4 })), {
      maxLength: 30,
    });
    await fc.assert(
      fc.property(requests, (sent) => {
        let previous: PublisherRecord | undefined;
        const log: number[] = [];
        for (const [first, count] of sent) {
          const ids = Array.from({ length: count }, (_, index) => first + index);
          const verdict = evaluatePublisher(previous, claim(ids));
          if (verdict.kind !== 'new') continue;

          const start = log.length;
          log.push(...ids.slice(verdict.duplicates));
          previous = applyStored(previous, claim(ids), { start, end: log.length });
        }
        expect(log).toEqual([...new Set(log)].sort((a, b) => a - b));
        expect(previous?.highestId).toBe(log.at(-1));
      }),
    );
  });
});

describe('publisher eviction removes', () => {
  const recordsEnding = (...ends: readonly number[]) =>
    new Map(
      ends.map((end, index) => [
        publisherName(`p${index}`),
        { ...record, latest: { ...record.latest, start: at(0), end: at(end) } },
      ]),
    );

  test.for([
    ['none below the limit', [5, 3], 3, []],
    ['none at the limit', [5, 3, 9], 3, []],
    ['the one whose last message is oldest', [5, 3, 9, 4], 3, ['p1']],
    ['exactly the excess, oldest first', [5, 3, 9, 4], 1, ['p1', 'p3', 'p0']],
    ['everybody', [1], 0, ['p0']],
  ] as const)('D9: %s', ([, ends, countMax, names]) => {
    expect(planEviction(recordsEnding(...ends), countMax)).toEqual(names);
  });
});
