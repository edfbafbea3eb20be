/** Presigns the objects of a range so that readers can fetch them directly from S3. */
import { offset, type StreamId } from '../../../core/log/ids.ts';
import { PLAN_OBJECTS_MAX } from '../../../core/log/limits.ts';
import type { DirectObject, DirectReads } from '../../../ports/direct-reads.ts';
import type { ChunkRange } from '../../../ports/log-store.ts';
import { chunkObjectName, segmentObjectName } from '../../format/object-key.ts';
import type { AwsContext } from '../aws-context.ts';
import { BUNDLES_PER_BATCH, bundleName, hasBundle, putBundle } from '../express/bundle.ts';
import { spillExpress } from '../express/flush-express.ts';
import type { PlacedRef } from '../streams/placed-refs.ts';
import { findSource, type Source } from './find-source.ts';

export function createDirectReads(context: AwsContext): DirectReads {
  return { plan: (range, expiresSeconds) => planDirectReads(context, range, expiresSeconds) };
}

async function planDirectReads(
  context: AwsContext,
  { streamId, from, end, bytesMax }: ChunkRange,
  expiresSeconds: number,
): Promise<readonly DirectObject[]> {
  let stream = await context.streams.covering(streamId, end);
  if (stream?.tail.refs.some(({ isExpress }) => isExpress)) {
    // Spilling an old cached tail could bring back index items that were removed.
    const fresh = await context.streams.loadById(streamId);
    stream = fresh && (await spillExpress(context, fresh));
  }
  if (stream === undefined || from < stream.tail.first) return [];

  const found: PlannedObject[] = [];
  let [next, bytes]: [number, number] = [from, 0];
  while (
    next < end &&
    found.length < PLAN_OBJECTS_MAX &&
    (found.length === 0 || bytes < bytesMax)
  ) {
    const refsMax = PLAN_OBJECTS_MAX - found.length;
    const range = { from: next, end, bytesMax: bytesMax - bytes, refsMax };
    const source = await findSource(context, stream.tail, range);
    if (source === undefined) break;
    const objects = objectsOf(streamId, source);
    if (source.kind === 'refs') await ensureBundles(context, streamId, source.refs);
    found.push(...objects);
    bytes += objects.reduce((sum, one) => sum + one.bytes, 0);
    next = objects.at(-1)?.end ?? end;
  }
  return await Promise.all(
    found.map(async ({ name, kind, start, end: last, timeBelowMs }) => {
      const url = await context.objects.presignedUrl(name, expiresSeconds);
      return { kind, start: offset(start), end: offset(last), timeBelowMs, url };
    }),
  );
}

interface PlannedObject extends Pick<DirectObject, 'kind' | 'timeBelowMs'> {
  readonly name: string;
  readonly start: number;
  readonly end: number;
  /** Stored size for a piece, logical size for chunks. */
  readonly bytes: number;
}

function objectsOf(streamId: StreamId, source: Source): readonly PlannedObject[] {
  if (source.kind === 'piece') {
    const { segment, piece } = source;
    const { base: start, end, ulid, bytes } = piece;
    const name = segmentObjectName({ streamId, first: start, end, ulid });
    return [{ kind: 'segment', name, start, end, bytes, timeBelowMs: segment.firstTimeMs ?? 0 }];
  }
  const byObject = Map.groupBy(source.refs, (ref) => ref.bundle ?? ref);
  return [...byObject].map(([object, refs]) => {
    const { base: start, end, timeBelowMs } = object;
    const name =
      'ulids' in object
        ? bundleName(streamId, object)
        : chunkObjectName({ streamId, ulid: object.ulid });
    const bytes = refs.reduce((sum, ref) => sum + ref.bytes, 0);
    return { kind: 'chunks', name, start, end, bytes, timeBelowMs };
  });
}

/** A table item has no URL, so a plan writes the bundles that the flush has not written yet. */
async function ensureBundles(
  context: AwsContext,
  streamId: StreamId,
  refs: readonly PlacedRef[],
): Promise<void> {
  const bundles = [...new Set(refs.flatMap(({ bundle }) => bundle ?? []))];
  while (bundles.length > 0) {
    await Promise.all(
      bundles.splice(0, BUNDLES_PER_BATCH).map(async (bundle) => {
        if (!(await hasBundle(context, streamId, bundle)))
          await putBundle(context, streamId, bundle);
      }),
    );
  }
}
