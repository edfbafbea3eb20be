/** Reduces the index to a bounded list of spans, which tell the listing where an id could be referenced (PROTOCOL R44). */
import { compareBytes, ulidTimeMs } from '../../format/ulid.ts';
import { PAGE_ITEMS } from '../segments/step-budget.ts';
import { indexPartition, offsetSortKey } from '../shared/table-key.ts';
import { keyOf } from '../shared/transaction-visibility.ts';
import { isRetained, type PlacedRef } from '../streams/placed-refs.ts';
import { placedRefs } from '../streams/stream-index.ts';
import type { IndexSpan, Settled } from './collection-state.ts';
import type { CollectionStep } from './collection-step.ts';
import { IdSet } from './id-set.ts';

/** Keeps the saved state within about 5 KB. */
const SPANS_MAX = 256;
/** The last range then grows to include all later ones. */
const UNPACKED_RANGES_MAX = 64;

export async function scanIndexPage(step: CollectionStep): Promise<void> {
  const { context, tail, pass } = step;
  const { items, next } = await context.table.query({
    k: indexPartition(tail.streamId),
    from: offsetSortKey(pass.scanFrom),
    to: offsetSortKey(pass.scanEnd - 1),
    limit: PAGE_ITEMS,
  });
  // Segments are read after the index, the direction in which refs move.
  step.segments.clear();
  let run: PlacedRef[] = [];
  for (const item of items) {
    const refs = placedRefs(item);
    const base = Number(keyOf(item).s);
    if (base !== run.at(-1)?.end) {
      addSpan(step, run);
      run = [];
    }
    run.push(...refs);
    addGapBelow(step, base);
    pass.indexedEnd = Math.max(pass.indexedEnd, refs.at(-1)?.end ?? base);
    pass.scanFrom = base + 1;
  }
  addSpan(step, run);
  if (next === undefined) pass.scanFrom = pass.scanEnd;
  if (pass.scanFrom === pass.scanEnd) addGapBelow(step, pass.scanEnd);
}

function addGapBelow({ pass, tail }: CollectionStep, end: number): void {
  const from = Math.max(pass.indexedEnd, tail.first);
  if (from < end) pass.gaps.push({ from, end });
}

/** The refs are contiguous. They need no span if each is dropped, or has an id that is too new for this pass. */
export function addSpan(step: CollectionStep, refs: readonly PlacedRef[]): void {
  const { tail, pass, state, chunksUpTo } = step;
  const ids = new IdSet();
  let oldestMs = Number.POSITIVE_INFINITY;
  let newestMs = 0;
  for (const { ulid, base, end } of refs.filter((ref) => isRetained(ref, tail))) {
    const isSettled = base < pass.settled.end;
    if (isSettled) addUnpacked(pass.settled, { base, end });
    if (base < (state.settled?.end ?? 0)) pass.settledRefs++;
    if (compareBytes(ulid, chunksUpTo) > 0) continue;
    const timeMs = ulidTimeMs(ulid);
    ids.add(ulid);
    oldestMs = Math.min(oldestMs, timeMs);
    newestMs = Math.max(newestMs, timeMs);
    if (!isSettled) pass.settled.oldestMs = Math.min(pass.settled.oldestMs, timeMs);
  }
  const [first] = refs;
  const last = refs.at(-1);
  if (first === undefined || last === undefined || oldestMs > newestMs) return;
  const span = { base: first.base, end: last.end, refs: refs.length, oldestMs, newestMs };
  step.spanIds.set(span, ids);
  pass.spans.push(span);
  pass.spans.sort((a, b) => a.base - b.base);
  if (pass.spans.length > SPANS_MAX) mergeClosest(pass.spans);
}

function addUnpacked(settled: Settled, ref: Pick<PlacedRef, 'base' | 'end'>): void {
  const { unpacked } = settled;
  const last = unpacked.at(-1);
  settled.refs++;
  if (last !== undefined && (ref.base <= last.end || unpacked.length === UNPACKED_RANGES_MAX))
    last.end = Math.max(last.end, ref.end);
  else unpacked.push({ ...ref });
}

/** Merges the two neighbours that together cover the shortest time. */
function mergeClosest(spans: IndexSpan[]): void {
  const pairs = spans.slice(1).map((span, at) => merged(spans[at] ?? span, span));
  const closest = pairs.reduce((a, b) => (durationMs(a) < durationMs(b) ? a : b));
  spans.splice(pairs.indexOf(closest), 2, closest);
}

function durationMs({ oldestMs, newestMs }: IndexSpan): number {
  return newestMs - oldestMs;
}

function merged(lower: IndexSpan, upper: IndexSpan): IndexSpan {
  return {
    base: lower.base,
    end: Math.max(lower.end, upper.end),
    refs: lower.refs + upper.refs,
    oldestMs: Math.min(lower.oldestMs, upper.oldestMs),
    newestMs: Math.max(lower.newestMs, upper.newestMs),
  };
}
