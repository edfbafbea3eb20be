import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { applyOffsetChange, planRemoval } from '../../../lib/core/consumers/stored-offset.ts';
import { isNeverStored, parseConsumerName } from '../../../lib/core/log/ids.ts';
import { at, consumerName } from '../../support/batches.ts';

const END = { next: at(10) };
const stored = (next: number, writtenMs = 1) => ({ next: at(next), writtenMs });
const change = (kind: 'set' | 'advance', next: number) => ({ kind, next: at(next), nowMs: 5 });

describe('a change of a stored offset', () => {
  test.each([
    ['C1: set stores the first offset', undefined, 'set', 0, stored(0, 5)],
    ['C1: set moves forward', stored(3), 'set', 7, stored(7, 5)],
    ['C1: set moves backward', stored(7), 'set', 3, stored(3, 5)],
    ['C1: set rewrites an unchanged offset', stored(7), 'set', 7, stored(7, 5)],
    ['C1: advance stores the first offset', undefined, 'advance', 4, stored(4, 5)],
    ['C3: raise to 0 stores 0', undefined, 'advance', 0, stored(0, 5)],
    ['C1: advance moves forward', stored(3), 'advance', 4, stored(4, 5)],
    ['C1 C6: advance to the stored offset writes nothing', stored(4), 'advance', 4, stored(4, 1)],
    ['C1 C6: advance to a lower offset writes nothing', stored(4), 'advance', 3, stored(4, 1)],
    ['C4: the end itself can be stored', stored(4), 'set', 10, stored(10, 5)],
  ] as const)('%s', (...[, before, kind, next, after]) => {
    expect(applyOffsetChange(before, change(kind, next), END)).toMatchObject({
      kind: 'stored',
      stored: after,
    });
  });

  test.each(['set', 'advance'] as const)('C4: %s past the end stores nothing', (kind) => {
    for (const before of [undefined, stored(4)]) {
      expect(applyOffsetChange(before, change(kind, 11), END)).toEqual({
        kind: 'beyond',
        next: 10,
      });
    }
  });

  test('C1: advancing converges on the highest offset, in any order and with duplicates', async () => {
    const raises = fc.array(fc.nat(10), { minLength: 1 });
    await fc.assert(
      fc.property(raises, (offsets) => {
        let now: ReturnType<typeof stored> | undefined;
        for (const next of offsets) {
          const outcome = applyOffsetChange(now, change('advance', next), END);
          if (outcome.kind === 'stored') now = outcome.stored;
        }
        expect(now?.next).toBe(Math.max(...offsets));
      }),
    );
  });
});

describe('eviction beyond the consumer limit', () => {
  const all = new Map([
    [consumerName('b'), stored(1, 20)],
    [consumerName('a'), stored(9, 30)],
    [consumerName('c'), stored(1, 10)],
  ]);

  test.each([
    [3, []],
    [2, ['c']],
    [1, ['c', 'b']],
  ] as const)('C6: removes the oldest offsets for a limit of %d', (limit, names) => {
    expect(planRemoval(all, limit)).toEqual(names);
  });

  test('C6: breaks ties by the UTF-8 bytes of the names', async () => {
    const names = ['\u{ffff}', '\u{10000}', 'ab', 'a', 'ä', '~'];
    const same = new Map(names.map((name) => [consumerName(name), stored(1)]));
    const byBytes = names.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));

    expect(planRemoval(same, 1)).toEqual(byBytes.slice(0, -1));
    await fc.assert(
      fc.property(fc.uniqueArray(fc.string({ unit: 'binary', minLength: 1 })), (some) => {
        const valid = some.filter((name) => parseConsumerName(name).kind === 'ok');
        const plan = planRemoval(new Map(valid.map((name) => [consumerName(name), stored(1)])), 0);
        expect(plan).toEqual(
          valid.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))),
        );
      }),
    );
  });
});

describe('a consumer name', () => {
  test.each(['a', 'amq.ctag-x', 'amq.ctag-', '語'.repeat(85), 'amqp'])(
    'C5 C7: %s is valid',
    (name) => {
      expect(parseConsumerName(name)).toEqual({ kind: 'ok', name });
    },
  );

  test.each([
    '',
    '.',
    '..',
    'amq.x',
    'amq.ctag',
    'varve.c',
    'x'.repeat(256),
    'amq.ctag-\u0000',
    '\ud800',
  ])('C5 C7: %j is invalid', (name) => {
    expect(parseConsumerName(name)).toMatchObject({ kind: 'reject' });
  });

  test('C5: with the amq.ctag- prefix is never stored', () => {
    expect(['amq.ctag-x', 'a'].map((name) => isNeverStored(consumerName(name)))).toEqual([
      true,
      false,
    ]);
  });
});
