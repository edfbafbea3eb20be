/**
 * Seals segments (PROTOCOL R3) by following contiguous index items from the sealed end to the next
 * segment boundary. A sealed range never changes.
 */

import type { AwsContext } from '../aws-context.ts';
import { numberOf, numberValue } from '../shared/attribute.ts';
import type { Item, Table } from '../shared/table.ts';
import { controlKey } from '../shared/table-key.ts';
import { loadAnchor, transactTracked } from '../shared/transaction-visibility.ts';
import { lastTimeMs, type PlacedRef } from '../streams/placed-refs.ts';
import { contiguousRefs, refsOfRange } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { decodeProgress, encodeProgress } from './saved-progress.ts';
import { encodeSegment, type SegmentSpan } from './segment-item.ts';

/** A backlog forms only when writers crash after opening segments. */
const SEALS_PER_RUN_MAX = 16;
/** Between one and two CPU seconds. */
const REFS_PER_SAVE = 65_536;
/** A publish seals before it responds. It leaves the rest of a longer segment to the task. */
const SAVES_PER_RUN_MAX = 8;

/** True when there may be more to seal. */
export async function sealSegments(context: AwsContext, stream: CachedStream): Promise<boolean> {
  const { table } = context;
  const { streamId } = stream.tail;
  for (let sealed = 0; sealed < SEALS_PER_RUN_MAX; sealed++) {
    const control = await loadAnchor(context, controlKey(streamId));
    if (control === undefined) return false;
    const segment = await closedSegment(table, stream, control);
    if (segment === 'unfinished') return true;
    if (segment === undefined) return false;
    const bytesThrough = numberOf(control, 'sy') + segment.bytes;
    await transactTracked(
      context,
      {
        key: controlKey(streamId),
        update: 'SET #se = :end, #sy = :bytes',
        condition: '#se = :first',
        values: {
          ':end': numberValue(segment.end),
          ':bytes': numberValue(bytesThrough),
          ':first': numberValue(segment.first),
        },
      },
      [
        {
          kind: 'put',
          item: encodeSegment(streamId, { ...segment, bytesThrough }),
          // Defensive: the same transaction checks the sealed end.
          condition: 'attribute_not_exists(#k)',
        },
      ],
    );
  }
  return true;
}

/** Streams the refs, because a segment of small publishes has too many to hold in memory. */
async function closedSegment(
  table: Table,
  stream: CachedStream,
  control: Item,
): Promise<SegmentSpan | 'unfinished' | undefined> {
  const { tail } = stream;
  const first = numberOf(control, 'se');
  // That segment is still active.
  if (tail.segment !== undefined && tail.segment.first <= first) return undefined;
  const saved = decodeProgress<SegmentSpan>(control['sp'], stream);
  let segment = saved?.first === first ? saved : undefined;
  const range = { from: segment?.end ?? first, end: tail.base };
  // Saved totals can end inside an index item.
  const readRefs = segment === undefined ? contiguousRefs : refsOfRange;
  let count = 0;
  for await (const ref of readRefs(table, tail.streamId, range)) {
    if (ref.opensSegment && segment !== undefined) return segment;
    segment = withRef(segment, ref);
    if (++count % REFS_PER_SAVE === 0) await saveTotals(table, stream, segment);
    if (count === SAVES_PER_RUN_MAX * REFS_PER_SAVE) return 'unfinished';
  }
  // The next segment starts with the tail's first ref.
  // The check for a gap is defensive: index items above the sealed end are never deleted.
  return segment?.end === tail.base && tail.refs[0]?.opensSegment ? segment : undefined;
}

/** Index items never change, so the totals of a segment's first refs stay true (PROTOCOL R45). */
async function saveTotals(table: Table, stream: CachedStream, totals: SegmentSpan): Promise<void> {
  await table.update(
    {
      key: controlKey(stream.tail.streamId),
      update: 'SET #sp = :totals',
      condition: 'attribute_exists(#k)',
      values: { ':totals': encodeProgress(totals, stream) },
    },
    'hint',
  );
}

export function withRef(segment: SegmentSpan | undefined, ref: PlacedRef): SegmentSpan {
  const timeMs = lastTimeMs(ref);
  return {
    first: segment?.first ?? ref.base,
    end: ref.end,
    bytes: (segment?.bytes ?? 0) + ref.bytes,
    firstTimeMs: segment?.firstTimeMs ?? timeMs,
    lastTimeMs: timeMs,
  };
}
