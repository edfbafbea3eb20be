/**
 * Seals, drops and packs a stream's segments (PROTOCOL R14). Idempotent and safe to run
 * concurrently.
 */
import type { AwsContext } from '../aws-context.ts';
import { scheduleRemoval } from '../maintenance/due-work.ts';
import { maintainTail } from '../publish/maintain-tail.ts';
import { firstRefs } from '../streams/stream-index.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { journalEnd } from '../values/journal.ts';
import { spillJournal } from '../values/spill-journal.ts';
import { type Packing, packSegments } from './pack-segments.ts';
import { type RetainedStream, retainStream } from './retain-stream.ts';
import { sealedFrom } from './stream-segments.ts';

export interface SegmentMaintenance {
  /** When to run again. */
  readonly againMs?: number;
  /** When the oldest segment that awaits packing was sealed. */
  readonly sinceMs?: number | undefined;
  /** The task must stay as it is, for a later run. A new one would be dated by a clock that is in doubt. */
  readonly isWaiting?: true;
  /** Retention has dropped messages. */
  readonly isTrimmed?: true;
  /** The tail's work version, if this run has advanced it. */
  readonly workVersion?: number;
}

export async function maintainSegments(
  context: AwsContext,
  stream: CachedStream,
): Promise<SegmentMaintenance> {
  const { clock, streams } = context;
  const { streamId } = stream.tail;
  const hasMore = await maintainTail(context, stream, { mustSeal: true });
  // Otherwise the last entries would enlarge every commit of a stream that no longer gets any.
  await spillJournal(context, stream, { end: journalEnd(stream.tail.journal) });
  const sealed = await streams.loadById(streamId);
  const retained = sealed && (await retainStream(context, sealed, { nowMs: clock.nowMs() }));
  if (retained?.lastingHold)
    context.telemetry.warn('retention_held', { stream: stream.name, ...retained.lastingHold });
  const now = retained && (await streams.loadById(streamId));
  if (now === undefined) return {};
  const packing = await packSegments(context, now);
  if (await hasUnneeded(context, now, packing)) await scheduleRemoval(context, streamId);
  const times = [hasMore ? clock.nowMs() : undefined, retained?.expiresMs, packing.againMs];
  const dueTimes = times.filter((time) => time !== undefined);
  const againMs = dueTimes.length > 0 ? { againMs: Math.min(...dueTimes) } : {};
  return {
    ...againMs,
    sinceMs: packing.sinceMs,
    ...(retained?.isWaiting && { isWaiting: true }),
    ...afterTrim(stream, retained),
  };
}

/** The work version accounts only for this run's increment. Any other may stand for new work. */
function afterTrim(
  { tail: { workVersion: before } }: CachedStream,
  retained: RetainedStream | undefined,
): Pick<SegmentMaintenance, 'isTrimmed' | 'workVersion'> {
  if (retained?.workVersion === undefined) return {};
  return { isTrimmed: true, workVersion: Math.min(retained.workVersion, before + 1) };
}

/**
 * Inspects stored state, so it also finds leftovers of a crashed packer, of a segment dropped
 * before sealing, and of a late spill (PROTOCOL R5).
 */
async function hasUnneeded(
  { table }: AwsContext,
  { tail: { streamId, first } }: CachedStream,
  { packedTo, sealedEnd }: Packing,
): Promise<boolean> {
  const [lowest] = await firstRefs(table, streamId, 0);
  const indexed = lowest?.base ?? Number.POSITIVE_INFINITY;
  if (indexed < packedTo) return true;
  for await (const oldest of sealedFrom(table, streamId, 0)) {
    return oldest.end <= first || indexed < oldest.first;
  }
  return indexed < sealedEnd;
}
