/**
 * Moves express chunks from the table to S3 (PROTOCOL R26). Order matters: fence the task's window, read the tail,
 * bundle everything that it shows, and only then delete the remaining items of the window as orphans.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import { corruptError } from '../../../ports/store-error.ts';
import { formatUlid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { advanceHorizon } from '../publish/fence-ulid.ts';
import { REFS_PER_INDEX_ITEM, spillWhile } from '../publish/spill-refs.ts';
import { segmentHolding } from '../segments/stream-segments.ts';
import { numberOf, numberValue } from '../shared/attribute.ts';
import { removeItems } from '../shared/remove-items.ts';
import { allEnded } from '../shared/slots.ts';
import type { Table } from '../shared/table.ts';
import { expressCursorKey, expressKey, expressPartitions } from '../shared/table-key.ts';
import { horizonAt } from '../streams/horizon.ts';
import { type Bundle, isRetained, placeRefs } from '../streams/placed-refs.ts';
import { indexRefs, refsBefore } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { BUNDLES_PER_BATCH, FLUSH_LAG_MS, loadBundled, putBundle } from './bundle.ts';

/** Takes a few seconds, and other streams are waiting. */
const BUNDLES_PER_RUN = 512;

/** Returns false if work remains. */
export async function flushExpress(
  context: AwsContext,
  { streamId, dueMs }: { readonly streamId: StreamId; readonly dueMs: number },
): Promise<boolean> {
  const { table, streams } = context;
  const before = await streams.loadById(streamId);
  if (before === undefined) return true;
  const horizon = horizonAt(dueMs - FLUSH_LAG_MS);
  await advanceHorizon(table, before, horizon);
  const fenced = await streams.loadById(streamId);
  const spilled = fenced && (await spillExpress(context, fenced));
  if (spilled === undefined) return true;
  if (!(await flushIndex(context, streamId, spilled.tail.base))) return false;
  const orphans = { to: formatUlid(horizon) };
  await Promise.all(expressPartitions(streamId).map((k) => removeItems(table, k, orphans)));
  return true;
}

/** Moves the tail's express refs to the index, which fixes their bundles. Returns undefined if the stream is gone. */
export async function spillExpress(
  context: AwsContext,
  stream: CachedStream,
): Promise<CachedStream | undefined> {
  const { tail } = stream;
  const end = placeRefs(tail, tail.refs).findLast(({ isExpress }) => isExpress)?.end ?? 0;
  let current: CachedStream | undefined = stream;
  while (current.tail.base < end) {
    current = await spillWhile(context, current, ({ base }) => base < end);
    if (current?.tail.streamId !== tail.streamId) return undefined;
  }
  return current;
}

/** The express chunks below this offset are in bundles. */
export async function loadFlushedEnd(table: Table, streamId: StreamId): Promise<number> {
  const cursor = await table.get(expressCursorKey(streamId));
  return cursor === undefined ? 0 : numberOf(cursor, 'e');
}

/** Returns true if the cursor reached `end`. */
async function flushIndex(context: AwsContext, streamId: StreamId, end: number): Promise<boolean> {
  let next = await loadFlushedEnd(context.table, streamId);
  if (next >= end) return true;
  const batch: Bundle[] = [];
  let [count, flushed] = [0, 0];
  for await (const ref of refsFrom(context.table, streamId, { from: next, end })) {
    await requireUnneeded(context, streamId, { base: next, end: ref.base });
    next = Math.max(next, ref.end);
    if (ref.bundle?.end !== ref.end) continue;
    batch.push(ref.bundle);
    // A long bundle counts twice, because the limits also bound the deletes.
    count += Math.ceil(ref.bundle.ulids.length / REFS_PER_INDEX_ITEM);
    if (count - flushed < BUNDLES_PER_BATCH) continue;
    flushed = count;
    await flushBatch(context, streamId, { bundles: batch.splice(0), end: next });
    if (count >= BUNDLES_PER_RUN) return false;
  }
  await requireUnneeded(context, streamId, { base: next, end });
  await flushBatch(context, streamId, { bundles: batch, end });
  return true;
}

/** The cursor can be inside an index item, and the index can have gaps. */
async function* refsFrom(
  table: Table,
  streamId: StreamId,
  { from, end }: { readonly from: number; readonly end: number },
) {
  yield* (await refsBefore(table, streamId, from)).filter(({ base }) => base >= from);
  yield* indexRefs(table, streamId, { from: from + 1, end, pageSize: BUNDLES_PER_RUN });
}

async function flushBatch(
  context: AwsContext,
  streamId: StreamId,
  { bundles, end }: { readonly bundles: readonly Bundle[]; readonly end: number },
): Promise<void> {
  const { table } = context;
  const stream = await context.streams.cachedById(streamId);
  const needed = bundles.filter(
    (bundle) => stream === undefined || isRetained(bundle, stream.tail),
  );
  const known = await loadBundled(table, streamId, bundles);
  await allEnded(
    bundles.map(async (bundle) => {
      if (needed.includes(bundle) && !(await putBundle(context, streamId, { ...bundle, known })))
        await requireUnneeded(context, streamId, bundle);
      // Deleting a missing item is billed, so a flush that was throttled would otherwise never get further.
      const keys = bundle.ulids.map((ulid) => expressKey(streamId, ulid));
      await table.deleteMany(keys.filter(({ s }) => known.has(s)));
    }),
  );
  await table.update(
    {
      key: expressCursorKey(streamId),
      update: 'SET #e = :end',
      condition: 'attribute_not_exists(#e) OR #e < :end',
      values: { ':end': numberValue(end) },
    },
    'orphan',
  );
}

/** A flush may skip only packed or dropped messages, because it deletes their items (PROTOCOL, invariant 7). */
async function requireUnneeded(
  { table, streams }: AwsContext,
  streamId: StreamId,
  { base, end }: Pick<Bundle, 'base' | 'end'>,
): Promise<void> {
  for (let at = base; at < end;) {
    const segment = await segmentHolding(table, streamId, at);
    const next =
      segment?.packedMs === undefined
        ? ((await streams.loadById(streamId))?.tail.first ?? end)
        : segment.end;
    if (next <= at)
      throw corruptError(
        `stream ${streamId}: an item of messages [${at}, ${end}) is missing; restore it or trim the stream`,
      );
    at = next;
  }
}
