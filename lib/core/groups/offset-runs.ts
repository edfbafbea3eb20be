/**
 * Offset sets as runs of [first, first + count). Runs are ascending, non-empty and never adjacent, and every function
 * here preserves that.
 */
import { assert } from '../assert.ts';
import { type Offset, offset } from '../log/ids.ts';

export interface Run {
  readonly first: Offset;
  readonly count: number;
}

export type OffsetRuns = readonly Run[];

export const NO_OFFSETS: OffsetRuns = [];

/** The set of the offsets [first, end). It is empty when `end` is not above `first`. */
export function runOf(first: number, end: number): OffsetRuns {
  return end > first ? [{ first: offset(first), count: end - first }] : NO_OFFSETS;
}

/** The set of these offsets, which may be in any order and have duplicates. */
export function runsOf(offsets: readonly number[]): OffsetRuns {
  const builder = new RunsBuilder();
  for (const one of offsets.toSorted((a, b) => a - b)) builder.add(one, one + 1);
  return builder.runs;
}

export function countOf(runs: OffsetRuns): number {
  return runs.reduce((sum, { count }) => sum + count, 0);
}

export function runCountOf(sets: readonly { readonly runs: OffsetRuns }[]): number {
  return sets.reduce((sum, { runs }) => sum + runs.length, 0);
}

export function endOf({ first, count }: Run): number {
  return first + count;
}

export function firstOf(runs: OffsetRuns): Offset | undefined {
  return runs[0]?.first;
}

/** The highest offset plus one, or 0 for an empty set. */
export function endOfRuns(runs: OffsetRuns): number {
  const last = runs.at(-1);
  return last === undefined ? 0 : endOf(last);
}

export function* offsetsOf(runs: OffsetRuns): Generator<Offset> {
  for (const run of runs) {
    for (let at: number = run.first; at < endOf(run); at++) yield offset(at);
  }
}

export function hasOffset(runs: OffsetRuns, target: number): boolean {
  const run = runs[findRunIndex(runs, target)];
  return run !== undefined && run.first <= target;
}

/** Index of the first run that ends after the offset, or `runs.length`. It is not below `from`, and often close to it. */
function findRunIndex(runs: OffsetRuns, target: number, from = 0): number {
  const near = runs[from + 1];
  let low = from;
  let high = near !== undefined && endOf(near) > target ? from + 1 : runs.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (endOf(runAt(runs, middle)) > target) high = middle;
    else low = middle + 1;
  }
  return low;
}

/**
 * The union of lists of runs, which may be unsorted and overlap. It merges their ascending stretches, which is several
 * times faster than sorting.
 */
export function unionOf(...sets: readonly (readonly Run[])[]): OffsetRuns {
  const stretches: OffsetRuns[] = [];
  let builder = new RunsBuilder();
  let last = 0;
  for (const set of sets) {
    for (const run of set) {
      if (run.first < last) {
        stretches.push(builder.runs);
        builder = new RunsBuilder();
      }
      last = run.first;
      builder.add(last, endOf(run));
    }
  }
  stretches.push(builder.runs);
  return unionOfAll(stretches);
}

/** The union of offset sets. The result shares the runs that need no merging. */
export function unionOfAll(sets: readonly OffsetRuns[]): OffsetRuns {
  return sets.length === 0 ? NO_OFFSETS : mergeAll(sets, 0, sets.length);
}

function mergeAll(sets: readonly OffsetRuns[], from: number, to: number): OffsetRuns {
  if (to - from === 1) return sets[from] ?? NO_OFFSETS;
  const middle = (from + to) >>> 1;
  const a = mergeAll(sets, from, middle);
  const b = mergeAll(sets, middle, to);
  if (endOfRuns(a) < (firstOf(b) ?? Infinity)) return a.concat(b);
  if (endOfRuns(b) < (firstOf(a) ?? Infinity)) return b.concat(a);
  const builder = new RunsBuilder();
  for (let inA = 0, inB = 0; inA < a.length || inB < b.length;) {
    const isA = inB === b.length || (inA < a.length && runAt(a, inA).first <= runAt(b, inB).first);
    const run = isA ? runAt(a, inA++) : runAt(b, inB++);
    builder.add(run.first, endOf(run), run);
  }
  return builder.runs;
}

export function without(runs: OffsetRuns, others: OffsetRuns): OffsetRuns {
  if (!mayOverlap(runs, others)) return runs;
  const builder = new RunsBuilder();
  let at = 0;
  for (const run of runs) {
    let first: number = run.first;
    at = findRunIndex(others, first, at);
    for (let next = at; next < others.length && runAt(others, next).first < endOf(run); next++) {
      const other = runAt(others, next);
      builder.add(first, other.first);
      first = Math.max(first, endOf(other));
    }
    builder.add(first, endOf(run), first === run.first ? run : undefined);
  }
  return builder.runs;
}

export function common(runs: OffsetRuns, others: OffsetRuns): OffsetRuns {
  if (!mayOverlap(runs, others)) return NO_OFFSETS;
  if (isWithinOneRun(runs, others)) return runs;
  const builder = new RunsBuilder();
  let at = 0;
  for (const run of runs) {
    at = findRunIndex(others, run.first, at);
    for (let next = at; next < others.length && runAt(others, next).first < endOf(run); next++) {
      const other = runAt(others, next);
      const first = Math.max(run.first, other.first);
      const end = Math.min(endOf(run), endOf(other));
      builder.add(first, end, end - first === run.count ? run : undefined);
    }
  }
  return builder.runs;
}

function isWithinOneRun(runs: OffsetRuns, others: OffsetRuns): boolean {
  if (runs.length < 2) return false;
  const { first } = runAt(runs, 0);
  const other = runAt(others, findRunIndex(others, first));
  return other.first <= first && endOfRuns(runs) <= endOf(other);
}

/**
 * Whether the bounds of two sets overlap. Most sets that the planners compare are far apart, and some have thousands of
 * runs.
 */
function mayOverlap(a: OffsetRuns, b: OffsetRuns): boolean {
  return (firstOf(a) ?? Infinity) < endOfRuns(b) && (firstOf(b) ?? Infinity) < endOfRuns(a);
}

export function fromOffset(runs: OffsetRuns, first: number): OffsetRuns {
  return (runs[0]?.first ?? first) >= first ? runs : without(runs, runOf(0, first));
}

export function belowOffset(runs: OffsetRuns, end: number): OffsetRuns {
  return endOfRuns(runs) <= end ? runs : without(runs, runOf(end, Number.MAX_SAFE_INTEGER));
}

/** The lowest `max` offsets, in at most `runsMax` runs. */
export function takeLowest(runs: OffsetRuns, max: number, runsMax = runs.length): OffsetRuns {
  const taken: Run[] = [];
  let left = max;
  for (const { first, count } of runs) {
    if (left === 0 || taken.length === runsMax) break;
    const some = Math.min(count, left);
    taken.push({ first, count: some });
    left -= some;
  }
  return taken;
}

export function equalRuns(a: OffsetRuns, b: OffsetRuns): boolean {
  if (a === b || a.length !== b.length) return a === b;
  return a.every(({ first, count }, at) => first === b[at]?.first && count === b[at]?.count);
}

/** Builds an offset set from ranges, which must be added in ascending order. */
class RunsBuilder {
  readonly #runs: Run[] = [];
  /** The start of the open run, which later ranges may extend. */
  #first = 0;
  #end = -1;
  #same: Run | undefined;

  /** The finished set. No range may be added afterwards. */
  get runs(): OffsetRuns {
    this.#close();
    return this.#runs;
  }

  /** Adds the offsets [first, end), which may be none. `same` is a run of exactly that range, which saves creating one. */
  add(first: number, end: number, same?: Run): void {
    if (end <= first) return;
    assert(first >= this.#first, 'a range starts below the previous run');
    if (first > this.#end) {
      this.#close();
      this.#first = first;
      this.#end = end;
      this.#same = same;
    } else if (end > this.#end) {
      this.#end = end;
      this.#same = undefined;
    }
  }

  #close(): void {
    if (this.#end < 0) return;
    this.#runs.push(this.#same ?? { first: offset(this.#first), count: this.#end - this.#first });
    this.#end = -1;
  }
}

function runAt(runs: OffsetRuns, at: number): Run {
  const run = runs[at];
  assert(run !== undefined, 'a run index is out of range');
  return run;
}
