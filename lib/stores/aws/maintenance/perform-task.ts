/** Takes one step of a maintenance task, and then deletes or reschedules it (PROTOCOL R14). */
import { deleteAfterMs } from '../../../core/log/expiry.ts';
import type { AwsContext } from '../aws-context.ts';
import { applyChangedLimit, evictConsumers } from '../consumers/evict-consumers.ts';
import { requestOrphanScan } from '../delayed/request-orphan-scan.ts';
import type { ExpiryBatch } from '../expiry/expire-streams.ts';
import { scheduleExpiry } from '../expiry/record-activity.ts';
import { flushExpress } from '../express/flush-express.ts';
import { advanceHorizon } from '../publish/fence-ulid.ts';
import { draftSegment } from '../segments/draft-segment.ts';
import { indexKeys } from '../segments/index-keys.ts';
import { maintainSegments, type SegmentMaintenance } from '../segments/maintain-segments.ts';
import { removeUnneeded } from '../segments/remove-unneeded.ts';
import { hexValue, numberValue } from '../shared/attribute.ts';
import { tailKey } from '../shared/table-key.ts';
import { GRACE_MS, horizonAt } from '../streams/horizon.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import { TAIL } from '../streams/tail-item.ts';
import { sweepSuperStream } from '../super-streams/remove-super-stream.ts';
import { type DueItem, deleteDue, laterMs, putDue } from './due-work.ts';
import type { DueTask } from './list-tasks.ts';
import { sweepTombstone, type Tombstone } from './sweep-streams.ts';

export interface TaskOutcome {
  /** The task has been completed, or replaced by a later one. Otherwise it stays due. */
  readonly isEnded: boolean;
  /** The task stays for a later run, without being late. */
  readonly isWaiting?: boolean;
  /** The stream's first retained offset has advanced. */
  readonly isTrimmed?: boolean;
  /** `delete_after` has deleted the stream. */
  readonly isExpired?: boolean;
}

export interface TaskInput {
  readonly task: DueTask;
  /** Further tasks for the same work, from the same listing. They end together with `task`. */
  readonly duplicates: readonly DueItem[];
  readonly expiries: ExpiryBatch;
}

type StreamWork = (
  context: AwsContext,
  stream: CachedStream,
  item: DueItem,
) => Promise<TaskOutcome>;

const STREAM_WORK = {
  cancelled: underWorkVersion(expireCancelled),
  segments: underWorkVersion(maintainStream),
  removal: remove,
  drafts: draft,
  async keys(context, stream) {
    await indexKeys(context, stream);
    return { isEnded: true };
  },
  /** A concurrent write beyond the limit rewrites this task (PROTOCOL R16). */
  async consumers(context, stream) {
    return { isEnded: await evictConsumers(context, stream) };
  },
} as const satisfies Record<string, StreamWork>;

/** A busy stream adds these tasks faster than each could end, and overlapping runs multiply their successors. */
const REPEATED_KINDS: ReadonlySet<DueTask['kind']> = new Set(['segments', 'drafts', 'removal']);

export function isDuplicate(other: DueTask, task: DueTask): other is DueItem {
  return REPEATED_KINDS.has(task.kind) && other.kind === task.kind && other !== task;
}

export async function performTask(
  context: AwsContext,
  { task, duplicates, expiries }: TaskInput,
): Promise<Omit<TaskOutcome, 'isEnded'>> {
  if (task.kind === 'tombstone') {
    await sweep(context, task);
    return {};
  }
  if (task.kind === 'expiry') return { isExpired: await expiries.perform(task) };
  const outcome = await work(context, { ...task, kind: task.kind });
  if (outcome.isEnded)
    for (const item of [task, ...duplicates]) await deleteDue(context.table, item);
  return outcome;
}

async function work(
  context: AwsContext,
  item: DueItem & { readonly kind: Exclude<DueItem['kind'], 'expiry'> },
): Promise<TaskOutcome> {
  if (item.kind === 'super_stream') {
    await sweepSuperStream(context, item);
    return { isEnded: true };
  }
  if (item.kind === 'express') return { isEnded: await flushExpress(context, item) };
  const stream = await context.streams.loadById(item.streamId);
  if (stream === undefined) return { isEnded: true };
  return await STREAM_WORK[item.kind](context, stream, item);
}

async function sweep(context: AwsContext, tombstone: Tombstone): Promise<void> {
  const { table } = context;
  if (!tombstone.isUndelayed) await requestOrphanScan(table, tombstone.streamId);
  await sweepTombstone(context, tombstone);
}

/** Order matters: reschedule, advance the work version, and only then end the task. */
function underWorkVersion(
  step: (context: AwsContext, stream: CachedStream) => Promise<SegmentMaintenance>,
): StreamWork {
  return async (context, stream, { kind, streamId }) => {
    const {
      againMs,
      sinceMs,
      isWaiting,
      isTrimmed = false,
      workVersion,
    } = await step(context, stream);
    const continuesNow = againMs !== undefined && againMs <= context.clock.nowMs();
    if (isWaiting)
      return { isEnded: false, isTrimmed, isWaiting: sinceMs === undefined || !continuesNow };
    if (againMs !== undefined) await putDue(context, { kind, streamId, dueMs: againMs, sinceMs });
    // A successor that is already due also covers the work that arrived meanwhile.
    if (continuesNow) return { isEnded: true, isTrimmed };
    // New work may rely on this item, so keep it if the version changed.
    const version = workVersion ?? stream.tail.workVersion;
    return { isEnded: await advanceWorkVersion(context, stream, version), isTrimmed };
  };
}

/**
 * Advances the work version first, because a busy stream changes it during every long step. A writer that has scheduled
 * this task has then either changed the tail, or must schedule another.
 */
async function remove(
  context: AwsContext,
  loaded: CachedStream,
  { kind, streamId }: DueItem,
): Promise<TaskOutcome> {
  const isCurrent = await advanceWorkVersion(context, loaded, loaded.tail.workVersion);
  const stream = isCurrent ? loaded : await context.streams.loadById(streamId);
  const dueMs = stream && (await removeUnneeded(context, stream)).againMs;
  if (dueMs !== undefined) await putDue(context, { kind, streamId, dueMs });
  return { isEnded: true };
}

/** The next step goes behind the tasks that are waiting, so that other streams get their turns. */
async function draft(
  context: AwsContext,
  stream: CachedStream,
  { kind, streamId }: DueItem,
): Promise<TaskOutcome> {
  if (await draftSegment(context, stream))
    await putDue(context, { kind, streamId, dueMs: context.clock.nowMs() });
  return { isEnded: true };
}

/** Applies the stream's settings: its expiry, its consumer limit, and the retention and packing of its segments. */
async function maintainStream(
  context: AwsContext,
  stream: CachedStream,
): Promise<SegmentMaintenance> {
  if (deleteAfterMs(stream.name, stream.settings)) await scheduleExpiry(context, stream);
  const isKept = await applyChangedLimit(context, stream);
  const done = await maintainSegments(context, stream);
  return isKept ? done : { ...done, againMs: context.clock.nowMs() };
}

/** Advances the horizon past cancelled ids that are too old for any writer to be affected. */
async function expireCancelled(
  { table, clock, streams }: AwsContext,
  stream: CachedStream,
): Promise<SegmentMaintenance> {
  const nowMs = clock.nowMs();
  await advanceHorizon(table, stream, horizonAt(nowMs - GRACE_MS));
  const now = await streams.load(stream.name);
  return now !== undefined && now.tail.cancelled.length > 0 ? { againMs: laterMs(nowMs) } : {};
}

/**
 * An unchanged work version proves that no new work arrived, and advancing it makes writers in flight schedule theirs
 * again. Returns false if the version has changed.
 */
async function advanceWorkVersion(
  { table }: AwsContext,
  { name, tail }: CachedStream,
  workVersion: number,
): Promise<boolean> {
  const result = await table.update(
    {
      key: tailKey(name),
      update: `SET ${TAIL.workVersion} = :ended`,
      condition: `${TAIL.streamId} = :id AND ${TAIL.workVersion} = :work`,
      values: {
        ':id': hexValue(tail.streamId),
        ':work': numberValue(workVersion),
        ':ended': numberValue(workVersion + 1),
      },
    },
    'versioned',
  );
  return result.kind === 'done';
}
