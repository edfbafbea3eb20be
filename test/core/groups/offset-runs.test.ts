import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  belowOffset,
  common,
  countOf,
  endOfRuns,
  equalRuns,
  firstOf,
  fromOffset,
  hasOffset,
  NO_OFFSETS,
  type OffsetRuns,
  offsetsOf,
  runOf,
  runsOf,
  takeLowest,
  unionOf,
  without,
} from '../../../lib/core/groups/offset-runs.ts';

const offsets = fc.array(fc.nat(60), { maxLength: 40 });

function all(runs: OffsetRuns): number[] {
  return [...offsetsOf(runs)];
}

function sorted(set: ReadonlySet<number>): number[] {
  return [...set].sort((a, b) => a - b);
}

/** Checks that the runs are ascending, with a gap between neighbours. */
function checkForm(runs: OffsetRuns): void {
  let end = -1;
  for (const { first, count } of runs) {
    expect(count).toBeGreaterThan(0);
    expect(first).toBeGreaterThan(end);
    end = first + count;
  }
}

describe('sets of offsets', () => {
  test('behave like sets of numbers', async () => {
    await fc.assert(
      fc.property(offsets, offsets, fc.nat(60), (left, right, at) => {
        const [a, b] = [new Set(left), new Set(right)];
        const [runs, others] = [runsOf(left), runsOf(right)];
        const results: readonly (readonly [OffsetRuns, ReadonlySet<number>])[] = [
          [runs, a],
          [unionOf(runs, others), a.union(b)],
          [without(runs, others), a.difference(b)],
          [common(runs, others), a.intersection(b)],
          [fromOffset(runs, at), new Set(left.filter((one) => one >= at))],
          [belowOffset(runs, at), new Set(left.filter((one) => one < at))],
          [takeLowest(runs, at), new Set(sorted(a).slice(0, at))],
        ];
        for (const [made, wanted] of results) {
          checkForm(made);
          expect(all(made)).toEqual(sorted(wanted));
          expect(countOf(made)).toBe(wanted.size);
          expect(firstOf(made)).toBe(sorted(wanted)[0]);
          expect(endOfRuns(made)).toBe((sorted(wanted).at(-1) ?? -1) + 1);
        }
        expect(hasOffset(runs, at)).toBe(a.has(at));
        expect(equalRuns(runs, others)).toBe(
          JSON.stringify(sorted(a)) === JSON.stringify(sorted(b)),
        );
      }),
    );
  });

  test('an empty range has no runs', () => {
    expect(runOf(5, 5)).toEqual(NO_OFFSETS);
    expect(runOf(5, 3)).toEqual(NO_OFFSETS);
    expect(runOf(5, 8)).toEqual([{ first: 5, count: 3 }]);
  });

  test('takeLowest limits the number of runs', () => {
    const runs = runsOf([0, 2, 4, 5, 6, 8]);
    expect(all(takeLowest(runs, 10, 3))).toEqual([0, 2, 4, 5, 6]);
    expect(all(takeLowest(runs, 4, 3))).toEqual([0, 2, 4, 5]);
  });
});
