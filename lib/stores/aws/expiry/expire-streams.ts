/**
 * Applies `delete_after` (PROTOCOL R37). A check reads the stream, then looks for obstacles, and then deletes it on the
 * condition that nothing has changed since the first read.
 */
import { belongsTo, keepingName } from '../../../core/dead-letters/keeping.ts';
import {
  advanceCountdown,
  type Countdown,
  deleteAfterMs,
  type ExpiryObstacle,
  groupObstacle,
  holdingEverything,
  keptObstacle,
  postponed,
} from '../../../core/log/expiry.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import type { AwsContext } from '../aws-context.ts';
import { holdersOf } from '../groups/list-groups.ts';
import { cancelDue, type DueItem, deleteDue, putDue } from '../maintenance/due-work.ts';
import { hexValue, numberValue } from '../shared/attribute.ts';
import { underGeneration } from '../shared/generations.ts';
import { Slots } from '../shared/slots.ts';
import type { Attribute } from '../shared/table.ts';
import { registryKey, tailKey, tombstoneKey } from '../shared/table-key.ts';
import { deleteStream, deleteWithTombstone } from '../streams/create-stream.ts';
import { type CachedStream, streamStateOf } from '../streams/stream-loader.ts';
import { TAIL } from '../streams/tail-item.ts';
import { loadCountdown, saveCountdown } from './countdown-item.ts';
import {
  findReferences,
  type Reference,
  SEARCH_RETRY_MS,
  type SearchedStream,
} from './find-references.ts';

/** They share one search for references. */
export const EXPIRIES_PER_BATCH = 2_000;
const READS_AT_ONCE = 16;
/** Inspecting a candidate saves nothing, so the streams that are left after this long wait for the next batch. */
const INSPECTION_MS_MAX = 10_000;

/** A stream whose time is over, and whose groups have finished. */
interface Candidate {
  readonly stream: CachedStream;
  readonly countdown: Countdown;
  /** The number of bindings ever made to it, from its registry entry. */
  readonly binds: Attribute | undefined;
  /** They are empty, and go with it. */
  readonly keepingQueues: readonly CachedStream[];
}

interface Survey {
  readonly candidates: ReadonlyMap<StreamId, Promise<Candidate | undefined>>;
  readonly references: Promise<ReadonlyMap<string, Reference>>;
  readonly skipped: ReadonlySet<StreamId>;
}

/** Expiry tasks that are due together. The first to run inspects the streams of all. */
export class ExpiryBatch {
  readonly #context: AwsContext;
  readonly #ids: ReadonlySet<StreamId>;
  #survey: Survey | undefined;

  constructor(context: AwsContext, tasks: readonly DueItem[]) {
    this.#context = context;
    this.#ids = new Set(tasks.map(({ streamId }) => streamId));
  }

  /** Returns whether it deleted the stream. */
  async perform(task: DueItem): Promise<boolean> {
    this.#survey ??= startSurvey(this.#context, this.#ids);
    const { candidates, references, skipped } = this.#survey;
    // No request may outlive the run, and a failed search fails only the tasks that need it.
    await Promise.allSettled([references]);
    if (skipped.has(task.streamId)) return false;
    const candidate = await candidates.get(task.streamId);
    const obstacle = candidate && (await references).get(task.streamId);
    if (candidate && obstacle) await postpone(this.#context, candidate, obstacle);
    const isFree = candidate !== undefined && obstacle === undefined;
    // After a conflict the task stays, and runs again in a new batch.
    if (isFree && !(await deleteUnchanged(this.#context, candidate))) return false;
    await deleteDue(this.#context.table, task);
    return isFree;
  }
}

function startSurvey(context: AwsContext, ids: ReadonlySet<StreamId>): Survey {
  const slots = new Slots(READS_AT_ONCE);
  const beganMs = context.clock.elapsedMs();
  const endMs = beganMs + INSPECTION_MS_MAX;
  const skipped = new Set<StreamId>();
  async function inspectOrSkip(id: StreamId): Promise<Candidate | undefined> {
    // The deadline does not stop the stream loader.
    context.signal?.throwIfAborted();
    if (context.clock.elapsedMs() < endMs) return await inspect(context, id);
    skipped.add(id);
    return undefined;
  }
  async function inspectInTurn(id: StreamId): Promise<Candidate | undefined> {
    // A rejection inside the slots would fail every later stream.
    const [outcome] = await slots.run(() => Promise.allSettled([inspectOrSkip(id)]));
    if (outcome.status === 'rejected') throw outcome.reason;
    return outcome.value;
  }
  const candidates = new Map([...ids].map((id) => [id, inspectInTurn(id)]));
  const inspected = Promise.all(candidates.values().map((one) => one.catch(() => undefined)));
  const references = inspected.then((all) =>
    findReferences(
      context,
      all.flatMap((one) => (one ? searchedStream(one) : [])),
      beganMs,
    ),
  );
  return { candidates, references, skipped };
}

/** Delays are counted only while a stream has the setting, and a restore can lose a count. */
function searchedStream({ stream, binds }: Candidate): SearchedStream {
  const isCounted = stream.tail.epoch === 1 && !stream.restores?.length;
  return {
    id: stream.tail.streamId,
    isUnbound: isCounted && binds === undefined,
    isUndelayed: isCounted && !stream.tail.delays,
  };
}

/** Schedules the next check of a stream that is no candidate, if it needs one. */
async function inspect(context: AwsContext, id: StreamId): Promise<Candidate | undefined> {
  const { table, clock, streams } = context;
  const stream = await streams.loadById(id);
  const afterMs = stream && deleteAfterMs(stream.name, stream.settings);
  if (stream === undefined || afterMs === undefined) return undefined;
  const state = streamStateOf(stream);
  const stored = await loadCountdown(table, id);
  const uptime = await context.uptime.load();
  const { countdown, isOver } = advanceCountdown(stored, {
    state,
    afterMs,
    nowMs: clock.nowMs(),
    uptime,
    isOnTable: true,
  });
  if (!isOver) {
    await schedule(context, id, countdown);
    // Only an earlier task goes, so the latest always remains.
    if (stored && stored.checkMs < countdown.checkMs)
      await cancelDue(table, { kind: 'expiry', streamId: id, dueMs: stored.checkMs });
    return undefined;
  }
  const group = await findUnfinishedGroup(context, stream);
  // After the groups, which hold a dead message until it is kept.
  const keepingQueues = group ? [] : await keepingQueuesOf(context, stream);
  const obstacle = group ?? keptObstacle(keepingQueues.map(streamStateOf));
  if (obstacle === undefined) {
    const binds = (await table.get(registryKey(stream.name)))?.['b'];
    return { stream, countdown, binds, keepingQueues };
  }
  await postpone(context, { stream, countdown }, obstacle);
  return undefined;
}

/** Its keeping queue, the keeping queue of that, and so on. */
async function keepingQueuesOf(
  context: AwsContext,
  { name, tail }: CachedStream,
): Promise<readonly CachedStream[]> {
  if (tail.next === 0) return [];
  const queue = await context.streams.load(keepingName({ kind: 'stream', name }));
  return queue && belongsTo(streamStateOf(queue), tail.streamId)
    ? [queue, ...(await keepingQueuesOf(context, queue))]
    : [];
}

async function findUnfinishedGroup(
  context: AwsContext,
  stream: CachedStream,
): Promise<ExpiryObstacle | undefined> {
  if (stream.tail.groups === 0) return undefined;
  const state = streamStateOf(stream);
  const query = { nowMs: context.clock.nowMs(), adjust: holdingEverything };
  for await (const holder of holdersOf(context, stream, query)) {
    const obstacle = groupObstacle([holder], state);
    if (obstacle) return obstacle;
  }
  return undefined;
}

async function postpone(
  context: AwsContext,
  { stream, countdown }: Pick<Candidate, 'stream' | 'countdown'>,
  obstacle: Reference,
): Promise<void> {
  const nowMs = context.clock.nowMs();
  // Rounded, so that the streams share their next search.
  const retryMs = (Math.floor(nowMs / SEARCH_RETRY_MS) + 1) * SEARCH_RETRY_MS;
  const next =
    obstacle === 'unknown'
      ? { ...countdown, checkMs: retryMs }
      : postponed(countdown, obstacle, nowMs);
  await schedule(context, stream.tail.streamId, next);
}

async function schedule(context: AwsContext, id: StreamId, countdown: Countdown): Promise<void> {
  await putDue(context, { kind: 'expiry', streamId: id, dueMs: countdown.checkMs });
  await saveCountdown(context.table, id, countdown);
}

async function deleteUnchanged(
  context: AwsContext,
  { stream: { name, tail }, binds = numberValue(0), keepingQueues }: Candidate,
): Promise<boolean> {
  const { streamId } = tail;
  const result = await deleteWithTombstone(
    underGeneration(context, tailKey(name)),
    { ...tombstoneKey(streamId), isUndelayed: true },
    [
      {
        kind: 'delete',
        key: tailKey(name),
        condition: [
          `${TAIL.streamId} = :id`,
          `${TAIL.next} = :next`,
          `${TAIL.epoch} = :epoch`,
          `${TAIL.groups} = :groups`,
          `(attribute_not_exists(${TAIL.delays}) OR ${TAIL.delays} = :delays)`,
        ].join(' AND '),
        values: {
          ':id': hexValue(streamId),
          ':next': numberValue(tail.next),
          ':epoch': numberValue(tail.epoch),
          ':groups': numberValue(tail.groups),
          ':delays': numberValue(tail.delays ?? 0),
        },
      },
      {
        kind: 'delete',
        key: registryKey(name),
        condition: 'attribute_not_exists(#b) OR #b = :binds',
        values: { ':binds': binds },
      },
    ],
  );
  context.streams.evict(name);
  if (result.kind !== 'done') return false;
  for (const queue of keepingQueues) await deleteStream(context, queue.name, queue.tail.streamId);
  return true;
}
