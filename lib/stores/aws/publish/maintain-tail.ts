/**
 * Maintenance between a commit and its response: spill the tail, seal a closed segment, apply
 * retention (SPEC T5) and evict publishers. Failures are only logged, since the commit is durable
 * and a later one retries.
 */
import type { AwsContext } from '../aws-context.ts';
import { scheduleSegments } from '../maintenance/due-work.ts';
import { type RetentionPoint, retainStream } from '../segments/retain-stream.ts';
import { sealSegments } from '../segments/seal-segments.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { Tail } from '../streams/tail-item.ts';
import type { Placement, StreamCommitPlan } from './commit-plan.ts';
import type { PlannedCommit } from './planned-commit.ts';
import { evictPublishers, hasManyPublishers } from './publisher-side.ts';
import { refsPerIndexItem, spillWhile } from './spill-refs.ts';

/**
 * Writes the task for the segment that a commit will close. Call before the commit, so that a crash
 * cannot lose it (PROTOCOL R14).
 */
export async function scheduleClosingSegment(
  context: AwsContext,
  { stream: { tail }, plan }: PlannedCommit,
): Promise<void> {
  if (plan.opensSegment && tail.segment) await scheduleSegments(context, tail.streamId);
}

/**
 * The point at which retention applies, if the commit opened a segment. It counts only the opening
 * publish (SPEC T5).
 */
export function openedSegment(
  { tail: { segment } }: CachedStream,
  { parts: [first], opensSegment }: StreamCommitPlan,
  { base }: Placement,
): RetentionPoint | undefined {
  // If another segment has opened since, its writer applies retention for both.
  if (!opensSegment || first === undefined || segment?.first !== base) return undefined;
  return {
    nowMs: first.part.timeMs,
    next: base + first.part.count,
    bytes: segment.bytesBefore + first.part.bytes,
  };
}

export async function maintainAfterCommit(
  context: AwsContext,
  stream: CachedStream,
  opened?: RetentionPoint,
): Promise<void> {
  if (opened === undefined && !isAtThreshold(stream.tail)) return;
  try {
    await maintainTail(context, stream, { mustSeal: opened !== undefined });
    if (opened !== undefined) await retainStream(context, stream, opened);
  } catch (error) {
    context.telemetry.error('tail_upkeep_failed', { stream_id: stream.tail.streamId, error });
    // Defensive: the commit that opens a segment has already scheduled this work.
    await scheduleRetry(context, stream);
  }
}

/** Also runs in background maintenance. Returns true if there may be more to seal. */
export async function maintainTail(
  context: AwsContext,
  stream: CachedStream,
  { mustSeal }: { readonly mustSeal: boolean },
): Promise<boolean> {
  const spilled = await spillWhile(context, stream, needsSpill);
  const maySeal = mustSeal && spilled !== undefined && spilled.tail.base > 0;
  const hasMore = maySeal && (await sealSegments(context, spilled));
  if (hasManyPublishers(stream.tail)) await evictPublishers(context, stream);
  return hasMore;
}

/** If scheduling fails too, a later commit does the work. */
async function scheduleRetry(context: AwsContext, { tail }: CachedStream): Promise<void> {
  await scheduleSegments(context, tail.streamId).catch(() => {});
}

/**
 * Each commit adds one ref, so one commit reaches each multiple. If all commits above the threshold did the work,
 * concurrent instances would pay for conflicting attempts.
 */
function isAtThreshold(tail: Tail): boolean {
  return (
    tail.refs.length % refsPerIndexItem(tail) === 0 ||
    spansSegments(tail) ||
    hasManyPublishers(tail, 2)
  );
}

function needsSpill(tail: Tail): boolean {
  return tail.refs.length >= refsPerIndexItem(tail) || spansSegments(tail);
}

/** True if the tail's refs span a segment boundary. */
function spansSegments({ refs }: Tail): boolean {
  return refs.some(({ opensSegment }, index) => opensSegment && index > 0);
}
