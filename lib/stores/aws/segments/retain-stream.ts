/**
 * Applies retention (SPEC T1-T8): evaluates sealed segments, oldest first, and advances `first`
 * (PROTOCOL R6). Storage is reclaimed later. Groups are read after the tail, and the trim is
 * conditional on the tail's group version (PROTOCOL T8).
 */
import type { GroupName } from '../../../core/groups/group.ts';
import { offset } from '../../../core/log/ids.ts';
import {
  agesWithUptime,
  evaluateSegment,
  groupRecheckMs,
  type LastingHold,
  lastingHoldOf,
  nextRetentionMs,
  type RetentionInput,
} from '../../../core/log/retention.ts';
import { effectiveSettings } from '../../../core/log/settings.ts';
import { isAgeInDoubt } from '../../../core/uptime.ts';
import type { Retained } from '../../../ports/log-store.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { loadHolders } from '../groups/list-groups.ts';
import { advanceFirst } from '../streams/change-tail.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { SealedSegment } from './segment-item.ts';
import { sealedSegments } from './stream-segments.ts';

/** A retry follows a concurrent trim or a completed maintenance task. */
const ATTEMPTS_MAX = 16;
/** About a second of reading. The stream's task drops the rest. */
const DROPPED_SEGMENTS_MAX = 20_000;

export interface RetentionPoint {
  readonly nowMs: number;
  /** Defaults to the tail's. When a segment opens, it is the end of the opening publish. */
  readonly next?: number;
  readonly bytes?: number;
  /** The settings have just changed, so `max_age` does not wait. */
  readonly isChange?: boolean;
}

export interface RetainedStream extends Retained {
  /** When to evaluate the oldest remaining segment again. */
  readonly expiresMs?: number | undefined;
  /** `max_age` waits, because the clock is in doubt. */
  readonly isWaiting?: boolean;
  readonly lastingHold?: LastingHold | undefined;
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
    const { dropBelow, passed, ...expiry } = await planDrop(context, stream, moment);
    const { first } = stream.tail;
    if (dropBelow <= first) return { first, dropped: first - before, ...expiry };
    if (passed.length > 0 && (await context.partitionSharing?.takeOverTrim?.(stream))) {
      const expiresMs = moment.nowMs + groupRecheckMs(context.maintainEveryMs);
      return { first, dropped: first - before, expiresMs };
    }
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

interface Drop extends Pick<RetainedStream, 'expiresMs' | 'isWaiting' | 'lastingHold'> {
  readonly dropBelow: number;
  /** The inactive groups that have not finished the dropped messages. */
  readonly passed: readonly GroupName[];
}

export async function planDrop(
  context: AwsContext,
  stream: CachedStream,
  { nowMs, next = stream.tail.next, bytes = stream.tail.bytes, isChange }: RetentionPoint,
): Promise<Drop> {
  const { table, telemetry } = context;
  const { tail, settings } = stream;
  const effective = effectiveSettings(settings);
  const { max_age, max_length, max_length_bytes } = effective;
  let dropBelow = 0;
  if (max_age === null && max_length === null && max_length_bytes === null)
    return { dropBelow, passed: [] };
  const { first } = tail;
  const free: RetentionInput = { settings: effective, first, next, bytes, nowMs, holders: [] };
  let complete: RetentionInput | undefined;
  let dropped = 0;
  const drop = (): Drop => {
    const passed = complete?.holders.filter(({ committed }) => committed < dropBelow) ?? [];
    return { dropBelow, passed: passed.map(({ group }) => group as GroupName) };
  };
  for await (const segment of sealedSegments(table, tail.streamId, tail.first)) {
    let verdict = evaluateSegment(segment, free);
    if (verdict.kind === 'drop') {
      complete ??= await completeInput(context, stream, { free, isChange });
      verdict = evaluateSegment(segment, complete);
    }
    if (verdict.kind === 'keep') {
      // Missing metadata blocks retention for good, unless the segment was simply sealed after
      // `next`.
      const isUnknown = verdict.why === 'unknown' && segment.end <= next;
      if (isUnknown) telemetry.error('segment_unknown', unknown(tail, segment));
      return {
        ...drop(),
        expiresMs: nextRetentionMs(verdict, nowMs + groupRecheckMs(context.maintainEveryMs)),
        isWaiting: verdict.why === 'clock',
        lastingHold: lastingHoldOf(verdict),
      };
    }
    dropBelow = segment.end;
    if (++dropped === DROPPED_SEGMENTS_MAX) return { ...drop(), expiresMs: nowMs };
  }
  return drop();
}

/** Adds what can keep a segment that is over a limit. That costs reads, so it is loaded only for such a segment. */
async function completeInput(
  context: AwsContext,
  stream: CachedStream,
  { free, isChange }: { readonly free: RetentionInput; readonly isChange: boolean | undefined },
): Promise<RetentionInput> {
  const { settings, nowMs } = free;
  const isFree = stream.tail.groups === 0 || settings.allow_drop_past_committed;
  const mayWait = settings.max_age !== null && !isChange;
  return {
    ...free,
    holders: isFree ? [] : await loadHolders(context, stream, nowMs),
    isAgeInDoubt: mayWait && isAgeInDoubt(await context.uptime.load(), nowMs),
    uptime: agesWithUptime(stream.name) ? await context.uptime.load() : undefined,
  };
}

function unknown({ streamId }: CachedStream['tail'], { first }: SealedSegment) {
  const error = new Error(`the segment at offset ${first} has no stored size or timestamp`);
  return { stream_id: streamId, error };
}
