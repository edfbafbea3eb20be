/** Finds the listed chunks that no retained ref names. It reads only the spans of the index that could have their ids. */
import { type Ulid, ulidTimeMs } from '../../format/ulid.ts';
import { PAGE_ITEMS } from '../segments/step-budget.ts';
import { isRetained, type PlacedRef, placeRefs } from '../streams/placed-refs.ts';
import { indexRefs } from '../streams/stream-index.ts';
import type { StreamLoader } from '../streams/stream-loader.ts';
import type { IndexSpan } from './collection-state.ts';
import type { CollectionStep } from './collection-step.ts';
import { IdSet } from './id-set.ts';

/** For one page of names. It takes about three CPU seconds, during which nothing is saved. */
const READ_REFS_MAX = 131_072;

export async function unneededChunks<Chunk extends { readonly ulid: Ulid }>(
  step: CollectionStep,
  chunks: readonly Chunk[],
): Promise<readonly Chunk[]> {
  const times = chunks.map(({ ulid }) => ulidTimeMs(ulid));
  const spans = step.pass.spans.filter((span) => times.some((timeMs) => includes(span, timeMs)));
  const unread = spans.filter((span) => !step.spanIds.has(span));
  if (unread.length > 0) await inTurn(step, () => readSpans(step, unread));
  // A span whose ids are unknown keeps every chunk of its time.
  const mayName = (span: IndexSpan, ulid: Ulid): boolean =>
    includes(span, ulidTimeMs(ulid)) && (step.spanIds.get(span)?.has(ulid) ?? true);
  return chunks.filter(({ ulid }) => !spans.some((span) => mayName(span, ulid)));
}

function includes({ oldestMs, newestMs }: IndexSpan, timeMs: number): boolean {
  return oldestMs <= timeMs && timeMs <= newestMs;
}

/** The end of the latest turn in each open store. */
const turns = new WeakMap<StreamLoader, Promise<unknown>>();

/** If many streams shared a small CPU evenly, none might finish reading before the run ends. */
function inTurn({ context }: CollectionStep, read: () => Promise<void>): Promise<void> {
  const turn = Promise.resolve(turns.get(context.streams)).then(read);
  turns.set(context.streams, Promise.allSettled([turn]));
  return turn;
}

async function readSpans(step: CollectionStep, spans: readonly IndexSpan[]): Promise<void> {
  let allowed = READ_REFS_MAX;
  for (const span of spans) {
    if (span.refs > allowed) continue;
    const ids = new IdSet();
    let count = 0;
    for await (const ref of refsOf(step, span)) {
      if (isRetained(ref, step.tail)) ids.add(ref.ulid);
      if (++count > allowed) break;
    }
    allowed -= count;
    // Only the next pass checks that pieces cover the refs that have gone since the scan.
    step.spanIds.set(span, allowed >= 0 && count >= span.refs ? ids : undefined);
  }
}

async function* refsOf(
  { context, tail }: CollectionStep,
  span: IndexSpan,
): AsyncGenerator<PlacedRef> {
  const range = { from: span.base, end: Math.min(span.end, tail.base), pageSize: PAGE_ITEMS };
  yield* indexRefs(context.table, tail.streamId, range);
  yield* placeRefs(tail, tail.refs).filter(({ base }) => base < span.end);
}
