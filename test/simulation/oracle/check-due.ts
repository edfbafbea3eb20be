/**
 * Checks that all pending work is scheduled (PROTOCOL R14): if every process died now, a due item would lead a
 * maintainer to it in time. Allows for clock skew, and for a maintainer that defers to another's lease.
 */

import { effectiveSettings } from '../../../lib/core/log/settings.ts';
import type { SealedSegment } from '../../../lib/stores/aws/segments/segment-item.ts';
import { GRACE_MS } from '../../../lib/stores/aws/streams/horizon.ts';
import type { Tail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { formatUlid } from '../../../lib/stores/format/ulid.ts';
import { retainedSegments } from './check-segments.ts';
import type { Incarnation } from './incarnation.ts';
import { demand } from './violation.ts';

/** Allows for a two-minute lease and for the skew between two clocks. */
const SLACK_MS = 2 * 60_000 + 20_000;

export function checkDue(incarnation: Incarnation, tail: Tail, nowMs: number): void {
  for (const { letters, why, atMs } of neededWork(incarnation, tail, nowMs)) {
    const latestMs = Math.max(atMs, nowMs) + 3 * GRACE_MS + SLACK_MS;
    const isLeft = [...incarnation.due.values()].some(
      (work) => letters.includes(work.letter) && work.dueMs <= latestMs,
    );
    demand(isLeft, 'FORGOTTEN', () => `${why} of ${incarnation.streamId}, not due by ${latestMs}`);
  }
}

interface NeededWork {
  /** A task of any of these kinds covers the work. */
  readonly letters: string;
  readonly why: string;
  readonly atMs: number;
}

export function neededWork(
  incarnation: Incarnation,
  tail: Tail,
  nowMs: number,
): readonly NeededWork[] {
  const needed: NeededWork[] = [];
  const need = (letters: string, why: string, atMs = 0) => needed.push({ letters, why, atMs });
  const { log, sealedEnd = 0, segments } = incarnation;
  const activeBase = log.activeSegment()[0]?.base ?? 0;
  if (tail.cancelled.length > 0) need('c', 'cancelled ids');
  for (const { ulid, base } of log.commits.filter(({ isExpress }) => isExpress)) {
    if (!incarnation.flushedItems.has(formatUlid(ulid)))
      need('x', `express item of offset ${base}`);
  }
  if (activeBase > sealedEnd) need('s', `segment at ${sealedEnd} is not sealed`);
  const dropped = [...segments.values()].find(({ end }) => end <= tail.first);
  // The segment task schedules the removal of what it finds unneeded.
  if (dropped !== undefined) need('ds', `dropped segment ${dropped.first}`);
  const left = unneededItem(incarnation, tail);
  if (left !== undefined) need('ds', `index item ${left}`);

  const retained = retainedSegments(incarnation, tail.first);
  const { max_age: ageMs, consumer_limit: limit } = settingsInForce(incarnation, tail);
  const { size } = incarnation.consumers.stored;
  if (size > limit) need('os', `${size} stored offsets beyond ${limit}`);
  const unpacked = retained.find((segment) => isToBePacked(segment, ageMs, nowMs));
  if (unpacked !== undefined) need('s', `segment ${unpacked.first} is not packed`);
  const [oldest] = retained;
  if (ageMs !== null && oldest !== undefined) {
    need('s', `segment ${oldest.first} of an age`, (oldest.lastTimeMs ?? 0) + ageMs);
  }
  return needed;
}

export function settingsInForce({ settings }: Incarnation, { epoch }: Tail) {
  return effectiveSettings(settings.get(epoch) ?? {});
}

/** Excludes segments that may expire before their chunks could be deleted, allowing for clock skew. */
function isToBePacked(
  { packedMs, lastTimeMs }: SealedSegment,
  ageMs: number | null,
  nowMs: number,
): boolean {
  if (packedMs !== undefined) return false;
  return ageMs === null || (lastTimeMs ?? 0) + ageMs - nowMs > GRACE_MS + SLACK_MS;
}

/** Finds an index item of a dropped or packed segment, ignoring items that a late spill recreated. */
function unneededItem(
  { index, sealedEnd = 0, removedItems, segments }: Incarnation,
  { first }: Tail,
): number | undefined {
  const isUnneeded = (base: number) => {
    if (base >= sealedEnd || removedItems.has(base)) return false;
    const segment = [...segments.values()].find((one) => one.first <= base && base < one.end);
    return segment === undefined || segment.end <= first || segment.packedMs !== undefined;
  };
  return [...index.keys()].find(isUnneeded);
}
