/**
 * Applies retention (SPEC T1-T8): evaluates sealed segments, oldest first, and advances `first`
 * (PROTOCOL R6). Storage is reclaimed later. Groups are read after the tail, and the trim is
 * conditional on the tail's group version (PROTOCOL T8).
 */
import { offset } from '../../core/log/ids.ts';
import {
  evaluateSegment,
  groupRecheckMs,
  type RetentionInput,
  type RetentionVerdict,
} from '../../core/log/retention.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import type { Retained } from '../../ports/log-store.ts';
import { unavailableError } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { loadHolders } from '../groups/list-groups.ts';
import { advanceFirst } from '../streams/change-tail.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { SealedSegment } from './segment-item.ts';
import { sealedSegments } from './stream-segments.ts';

/** A retry follows a concurrent trim or a completed maintenance task. */
const ATTEMPTS_MAX = 16;

export interface RetentionPoint {
  readonly nowMs: number;
  /** Defaults to the tail's. When a segment opens, it is the end of the opening publish. */
  readonly next?: number;
  readonly bytes?: number;
}

export interface RetainedStream extends Retained {
  /** When to evaluate the oldest remaining segment again. */
  readonly expiresMs?: number;
  /** The tail's new work version, if `first` advanced. */
  readonly workVersion?: number;
}

/** Returns undefined if the stream is gone. */
export async function retainStream(
  context: AwsContext,
  from: CachedStream,
  moment: RetentionPoint,
): Promise<RetainedStream | undefined> {
  const { streamId, first: before } = from.tail;
  let stream: CachedStream | undefined = from;
  for (let attempts = 0; attempts < ATTEMPTS_MAX && stream !== undefined; attempts++) {
    const { dropBelow, expiresMs } = await planDrop(context, stream, moment);
    const expiry = expiresMs === undefined ? {} : { expiresMs };
    const { first } = stream.tail;
    if (dropBelow <= first) return { first, dropped: first - before, ...expiry };
    const advanced = await advanceFirst(context, stream, {
      before: offset(dropBelow),
      respectGroups: true,
    });
    if (advanced !== undefined) {
      const { first: now, workVersion } = advanced;
      return { first: now, dropped: now - before, workVersion, ...expiry };
    }
    stream = await context.streams.loadById(streamId);
  }
  if (stream === undefined) return undefined;
  throw unavailableError(`retention conflicted with other updates ${ATTEMPTS_MAX} times`);
}

interface Drop {
  readonly dropBelow: number;
  readonly expiresMs?: number | undefined;
}

async function planDrop(
  context: AwsContext,
  stream: CachedStream,
  { nowMs, next = stream.tail.next, bytes = stream.tail.bytes }: RetentionPoint,
): Promise<Drop> {
  const { table, telemetry } = context;
  const { tail, settings } = stream;
  const effective = effectiveSettings(settings);
  const { max_age, max_length, max_length_bytes } = effective;
  let dropBelow = 0;
  if (max_age === null && max_length === null && max_length_bytes === null) return { dropBelow };
  const free: RetentionInput = { settings: effective, next, bytes, nowMs, holders: [] };
  const held = inputWithGroups(context, stream, free);
  for await (const segment of sealedSegments(table, tail.streamId, tail.first)) {
    const unconstrained = evaluateSegment(segment, free);
    const verdict =
      unconstrained.kind === 'drop' ? evaluateSegment(segment, await held()) : unconstrained;
    if (verdict.kind === 'keep') {
      // Missing metadata blocks retention for good, unless the segment was simply sealed after
      // `next`.
      const isUnknown = verdict.why === 'unknown' && segment.end <= next;
      if (isUnknown) telemetry.error('segment_unknown', unknown(tail, segment));
      return {
        dropBelow,
        expiresMs: againMs(verdict, nowMs + groupRecheckMs(context.maintainEveryMs)),
      };
    }
    dropBelow = segment.end;
  }
  return { dropBelow };
}

/** Loads the groups' positions on first use. */
function inputWithGroups(
  context: AwsContext,
  stream: CachedStream,
  free: RetentionInput,
): () => Promise<RetentionInput> {
  const isFree = stream.tail.groups === 0 || free.settings.allow_drop_past_committed;
  let held: RetentionInput | undefined = isFree ? free : undefined;
  return async () => {
    held ??= { ...free, holders: await loadHolders(context, stream) };
    return held;
  };
}

function againMs(
  verdict: Extract<RetentionVerdict, { kind: 'keep' }>,
  recheckAtMs: number,
): number | undefined {
  if (verdict.why === 'held') return recheckAtMs;
  return verdict.why === 'within-limits' ? verdict.expiresMs : undefined;
}

function unknown({ streamId }: CachedStream['tail'], { first }: SealedSegment) {
  const error = new Error(`the segment at offset ${first} has no stored size or timestamp`);
  return { stream_id: streamId, error };
}
