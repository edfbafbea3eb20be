/** Maintenance operations, run concurrently and at arbitrary moments. */
import type { AwsContext } from '../../../lib/stores/aws/aws-context.ts';
import { scheduleRemoval } from '../../../lib/stores/aws/maintenance/due-work.ts';
import {
  decodeTombstone,
  sweepTombstone,
} from '../../../lib/stores/aws/maintenance/sweep-streams.ts';
import { evictPublishers } from '../../../lib/stores/aws/publish/publisher-side.ts';
import { spillWhile } from '../../../lib/stores/aws/publish/spill-refs.ts';
import { packPiece } from '../../../lib/stores/aws/segments/pack-segment.ts';
import { packSegments } from '../../../lib/stores/aws/segments/pack-segments.ts';
import { retainStream } from '../../../lib/stores/aws/segments/retain-stream.ts';
import { sealSegments } from '../../../lib/stores/aws/segments/seal-segments.ts';
import { decodeSegment, segmentKey } from '../../../lib/stores/aws/segments/segment-item.ts';
import { sealedSegments } from '../../../lib/stores/aws/segments/stream-segments.ts';
import { TOMBSTONES } from '../../../lib/stores/aws/shared/table-key.ts';
import type { CachedStream } from '../../../lib/stores/aws/streams/stream-loader.ts';
import { collectNow, removeAllDropped, removeAllPacked } from './removal-steps.ts';
import type { Service } from './service.ts';
import type { Stage } from './stage.ts';

const SEGMENTS_SKIPPED_END = 3;
const PIECES_END = 3;
const LATE_MS_END = 3_000;
/** More pieces than any segment needs. */
const PIECES_MAX = 20;
const AHEAD_MS = 24 * 3_600_000;
const OVERLAPPING_RUNS_MAX = 2;

export async function spill(stage: Stage): Promise<void> {
  const kept = stage.chance.below(3);
  await onStream(stage, async ({ context }, stream) => {
    await spillWhile(context, stream, ({ refs }) => refs.length > kept);
  });
}

/** Uses a stale tail, which others may already have spilled, sealed, packed and collected. */
export async function spillLate(stage: Stage): Promise<void> {
  const waitMs = stage.chance.below(LATE_MS_END);
  await onStream(stage, async ({ context }, stream) => {
    await context.clock.wait(waitMs, new AbortController().signal);
    await spillWhile(context, stream, ({ refs }) => refs.length > 0);
  });
}

export async function seal(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    await sealSegments(context, stream);
  });
}

export async function evict(stage: Stage): Promise<void> {
  await onStream(stage, ({ context }, stream) => evictPublishers(context, stream));
}

export async function remove(stage: Stage): Promise<void> {
  await onStream(stage, ({ context }, stream) => removeAllDropped(context, stream));
}

/** Skips the grace period, which serves external readers and is not needed for safety. */
export async function collect(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    await collectNow(context, stream);
  });
}

export async function sweep(stage: Stage): Promise<void> {
  await stage.call(async ({ context }) => {
    const { items } = await context.table.query({ k: TOMBSTONES });
    for (const grave of items.map(decodeTombstone)) await sweepTombstone(context, grave);
  });
}

/** Runs all due work. Only store errors are acceptable. */
export async function maintain(stage: Stage): Promise<void> {
  const { signal } = new AbortController();
  await stage.call(({ maintenance }) => maintenance.run(signal));
}

const runsInFlight = new WeakMap<Stage, number>();

/**
 * Like {@link maintain}, but skips a round while too many runs are in flight. A run continues after its client times
 * out, and overlapping runs each repeat and reschedule the same tasks. Services must not crash.
 */
export async function maintainUnlessBusy(stage: Stage): Promise<void> {
  const count = (change: number) =>
    runsInFlight.set(stage, (runsInFlight.get(stage) ?? 0) + change);
  if ((runsInFlight.get(stage) ?? 0) >= OVERLAPPING_RUNS_MAX) return;
  const { signal } = new AbortController();
  count(1);
  await stage.call(({ maintenance }) => maintenance.run(signal).finally(() => count(-1)));
}

/** Under a lease, as maintainers do. */
export async function pack(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    await packSegments(context, stream);
  });
}

/** Packs any segment in any state, like a maintainer whose lease has expired. */
export async function packAnyway(stage: Stage): Promise<void> {
  const { chance } = stage;
  const skipped = chance.below(SEGMENTS_SKIPPED_END);
  const pieces = 1 + chance.below(PIECES_END);
  await onStream(stage, async ({ context }, stream) => {
    await scheduleRemoval(context, stream.tail.streamId);
    const found = sealedSegments(context.table, stream.tail.streamId, stream.tail.first);
    const some = (await Array.fromAsync(found)).filter(({ packedMs }) => packedMs === undefined);
    const segment = some[skipped % Math.max(some.length, 1)];
    for (let piece = 0; segment !== undefined && piece < pieces; piece++) {
      const item = await context.table.get(segmentKey(stream.tail.streamId, segment.first));
      const now = item && decodeSegment(item);
      if (now === undefined || now.packedMs !== undefined) return;
      await packPiece(context, stream, now);
    }
  });
}

/** Skips the grace period. */
export async function removeIndex(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    await removeAllPacked(ahead(context), stream);
  });
}

/** Packs one whole segment and deletes its chunks as early as possible. */
export async function packAndCollect(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    const { streamId, first } = stream.tail;
    await scheduleRemoval(context, streamId);
    const found = await Array.fromAsync(sealedSegments(context.table, streamId, first));
    let segment = found.find(({ packedMs }) => packedMs === undefined);
    for (let pieces = 0; segment?.packedMs === undefined && pieces < PIECES_MAX; pieces++) {
      if (segment === undefined) return;
      await packPiece(context, stream, segment);
      const item = await context.table.get(segmentKey(streamId, segment.first));
      segment = item && decodeSegment(item);
    }
    await removeAllPacked(ahead(context), stream);
    await collectNow(context, stream);
  });
}

function ahead(context: AwsContext): AwsContext {
  const { clock } = context;
  return { ...context, clock: { ...clock, nowMs: () => clock.nowMs() + AHEAD_MS } };
}

/** Uses the clock of whichever service is called. */
export async function retain(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context }, stream) => {
    await retainStream(context, stream, { nowMs: context.clock.nowMs() });
  });
}

export async function onStream(
  stage: Stage,
  work: (service: Service, stream: CachedStream) => Promise<void>,
): Promise<void> {
  const name = stage.stream();
  await stage.call(async (service) => {
    const stream = await service.context.streams.load(name);
    if (stream !== undefined) await work(service, stream);
  });
}
