import { describe, expect, test } from 'vitest';
import { inKeyOrder, successorsInKey } from '../../../lib/core/groups/key-order.ts';
import { offsetsOf, runsOf } from '../../../lib/core/groups/offset-runs.ts';

const KEYS = ['K', 'L', 'K', undefined, 'K', 'L'];
const keyOf = (at: number) => KEYS[at];

interface Case {
  readonly out?: number[];
  readonly open?: number[];
  readonly wanted: number[];
  readonly max?: number;
  readonly given: number[];
  readonly left?: number[];
}

describe('key ordering', () => {
  test.each<readonly [string, Case]>([
    [
      'delivers everything to one member',
      { wanted: [0, 1, 2, 3, 4, 5], given: [0, 1, 2, 3, 4, 5] },
    ],
    ['stops at max', { wanted: [0, 1, 2, 3, 4, 5], max: 3, given: [0, 1, 2] }],
    [
      'defers keys that are in flight',
      { out: [0, 1, 2], wanted: [3, 4, 5], given: [3], left: [4, 5] },
    ],
    [
      'delivers a key that is free again',
      { out: [2], open: [4, 5], wanted: [4, 5], given: [5], left: [4] },
    ],
    [
      'defers a message whose predecessor awaits a retry',
      { open: [2, 4], wanted: [4], given: [], left: [4] },
    ],
    [
      'delivers a message together with its predecessors',
      { open: [2, 4], wanted: [2, 4], given: [2, 4] },
    ],
    [
      'defers fresh messages after an open one of their key',
      { open: [2], wanted: [3, 4, 5], given: [3, 5], left: [4] },
    ],
  ])('S13: %s', (_, { out = [], open = [], wanted, max = 10, given, left = [] }) => {
    const sets = { out: runsOf(out), open: runsOf(open), candidates: runsOf(wanted) };
    const found = inKeyOrder({ ...sets, max, keyOf });
    expect([[...offsetsOf(found.deliverable)], [...offsetsOf(found.blocked)]]).toEqual([
      given,
      left,
    ]);
  });

  test("S13: finds the later messages of a nacked message's key in its claim", () => {
    const following = successorsInKey(runsOf([1, 2, 3, 4]), runsOf([0]), keyOf);
    expect([...offsetsOf(following)]).toEqual([2, 4]);
  });
});
