/**
 * Runs scheduled tasks, oldest first and in bounded steps: segment maintenance, garbage collection,
 * consumer eviction, expiry, flushes and sweeps. Every step is conditional and idempotent, so runs may overlap.
 */

import { LAYOUT_OF } from '../../core/layout-features.ts';
import { deleteAfterMs } from '../../core/log/expiry.ts';
import type { StreamId } from '../../core/log/ids.ts';
import type { Maintenance, WorkReport } from '../../ports/maintenance.ts';
import type { AwsContext } from '../aws-context.ts';
import { applyChangedLimit, evictConsumers } from '../consumers/evict-consumers.ts';
import { requestOrphanScan } from '../delayed/request-orphan-scan.ts';
import { EXPIRIES_PER_BATCH, ExpiryBatch } from '../expiry/expire-streams.ts';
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
import { sweepSuperStream } from '../super-streams/remove-super-stream.ts';
import { type DueItem, type DueKind, deleteDue, findDue, laterMs, putDue } from './due-work.ts';
import { MarkerSweep } from './sweep-markers.ts';
import { dueTombstones, sweepTombstone } from './sweep-streams.ts';

type WorkDone = SegmentMaintenance;

type DerivedWork = 'drafts' | 'keys';

/** The tasks guarded by the tail's work version. */
type TailWork = Exclude<DueKind, 'consumers' | 'super_stream' | 'express' | 'expiry' | DerivedWork>;

const WORK: {
  readonly [Kind in TailWork]: (context: AwsContext, stream: CachedStream) => Promise<WorkDone>;
} = {
  cancelled: expireCancelled,
  removal: removeUnneeded,
  segments: applySettings,
};

export function createAwsMaintenance(context: AwsContext): Maintenance {
  const markers = new MarkerSweep();
  /** Returns the number of failures. */
  async function sweepMarkers(signal: AbortSignal): Promise<number> {
    try {
      await markers.run({ ...context, table: callsUntil(context.table, signal) });
      return 0;
    } catch (error) {
      if (signal.aborted) return 0;
      context.telemetry.error('maintenance_failed', { error });
      return 1;
    }
  }
  /** Returns the number of failures. Without the record, periods of disuse only grow longer. */
  async function recordUptime(signal: AbortSignal): Promise<number> {
    try {
      if (!signal.aborted) await context.uptime.record();
      return 0;
    } catch (error) {
      context.telemetry.error('maintenance_failed', { error });
      return 1;
    }
  }
  return {
    async run(signal) {
      const unrecorded = await recordUptime(signal);
      const work = [new DueRun(context, signal).run(), sweepMarkers(signal)] as const;
      await Promise.allSettled(work);
      const [report, failures] = await Promise.all(work);
      return { ...report, failed: report.failed + failures + unrecorded };
    },
  };
}

/** The streams that each lane works on at once. Lanes run side by side, so a backlog in one delays no other. */
const LANES = {
  flushes: 32,
  /** Each may build a piece in memory. Large pieces take turns. */
  segments: 8,
  cleanup: 32,
  /** Leaves most of the registry's write capacity to requests. */
  expiry: 8,
  /** Also key indexes. Works only while no task of `segments` is due. */
  drafts: 8,
} as const;

type Lane = keyof typeof LANES;

interface DueTask {
  readonly id: string;
  readonly kind: DueKind | 'tombstone';
  readonly streamId: StreamId;
  readonly dueMs: number;
  perform(): Promise<void>;
}

/** Tasks that share a stream's work version would undo each other's completion, so they form one sequence. */
function sequenceOf({ kind, streamId }: DueTask): string {
  const isOwn = kind === 'express' || kind === 'expiry' || isDerived(kind);
  return `${isOwn ? kind : 'tail'} ${streamId}`;
}

/** Late drafts and key indexes only make reads slower. */
function isDerived(kind: DueTask['kind']): kind is DerivedWork {
  return kind === 'drafts' || kind === 'keys';
}

function idOf({ key }: DueItem): string {
  return `${key.k} ${key.s}`;
}

function laneOf(sequence: readonly DueTask[]): Lane {
  if (sequence.some(({ kind }) => kind === 'express')) return 'flushes';
  if (sequence.some(({ kind }) => kind === 'expiry')) return 'expiry';
  if (sequence.some(({ kind }) => isDerived(kind))) return 'drafts';
  return sequence.some(({ kind }) => kind === 'segments') ? 'segments' : 'cleanup';
}

class DueRun {
  readonly #context: AwsContext;
  readonly #signal: AbortSignal;
  /** Due times of failed tasks, by id. They stay due but are not retried in this run. */
  readonly #failed = new Map<string, number>();
  /** The ids of tasks that stay due for a later run, without being late. */
  readonly #waiting = new Set<string>();
  readonly #trimmed = new Set<StreamId>();
  /** The unfinished tasks of the latest listing, by id and oldest first. */
  #left = new Map<string, DueTask>();
  /** The sequences that a lane has taken. */
  readonly #taken = new Set<string>();
  #done = 0;
  #expired = 0;

  constructor(context: AwsContext, signal: AbortSignal) {
    this.#signal = signal;
    this.#context = {
      ...context,
      signal,
      table: callsUntil(context.table, signal),
      objects: callsUntil(context.objects, signal),
    };
  }

  async run(): Promise<WorkReport> {
    if (!this.#signal.aborted) await this.#list(true);
    while (this.#left.size > 0 && !this.#signal.aborted) {
      const lanes = [
        this.#runLane('flushes'),
        this.#runLane('segments').then(() => this.#runLane('drafts')),
        this.#runLane('cleanup'),
        this.#runLane('expiry'),
      ];
      // A function must not return while a lane is still running.
      await Promise.allSettled(lanes);
      await Promise.all(lanes);
    }
    return this.#report();
  }

  /** Reads the schedule again when it has done its tasks, without waiting for the other lanes. */
  async #runLane(lane: Lane): Promise<void> {
    for (;;) {
      const own = [...Map.groupBy(this.#left.values(), sequenceOf)].filter(
        ([name, sequence]) => !this.#taken.has(name) && laneOf(sequence) === lane,
      );
      if (own.length === 0 || (lane === 'drafts' && this.#hasSegmentTasks())) return;
      for (const [name] of own) this.#taken.add(name);
      const shared = own.values();
      const work = async () => {
        for (const [, sequence] of shared)
          for (const task of sequence) if (await this.#attempt(task)) this.#left.delete(task.id);
      };
      await Promise.all(Array.from({ length: LANES[lane] }, work));
      if (this.#signal.aborted) return;
      await this.#list(own.some(([, tasks]) => tasks.some(({ kind }) => kind === 'tombstone')));
      for (const [name] of own) this.#taken.delete(name);
    }
  }

  #hasSegmentTasks(): boolean {
    return this.#left.values().some(({ kind }) => kind === 'segments');
  }

  /** Returns false if time ran out. */
  async #attempt(task: DueTask): Promise<boolean> {
    if (this.#signal.aborted) return false;
    try {
      await task.perform();
      this.#done++;
    } catch (error) {
      if (this.#signal.aborted) return false;
      this.#failed.set(task.id, task.dueMs);
      this.#context.telemetry.error('maintenance_failed', { stream_id: task.streamId, error });
    }
    return true;
  }

  async #list(withTombstones: boolean): Promise<void> {
    try {
      const due = await this.#due(withTombstones);
      const kept = [...this.#left.values()].filter(
        ({ kind }) => kind === 'tombstone' && !withTombstones,
      );
      const tasks = [...due, ...kept].filter(
        ({ id }) => !this.#failed.has(id) && !this.#waiting.has(id),
      );
      this.#left = new Map(tasks.sort((a, b) => a.dueMs - b.dueMs).map((task) => [task.id, task]));
    } catch (error) {
      if (!this.#signal.aborted) throw error;
    }
  }

  /** Tombstones are not sorted by due time, so finding the due ones reads all of them. */
  async #due(withTombstones: boolean): Promise<readonly DueTask[]> {
    const { table, clock } = this.#context;
    const nowMs = clock.nowMs();
    const tombstones = (withTombstones ? await dueTombstones(table, nowMs) : []).map(
      (tombstone) => ({
        id: tombstone.streamId,
        kind: 'tombstone' as const,
        streamId: tombstone.streamId,
        dueMs: tombstone.dueMs,
        perform: async () => {
          if (
            !tombstone.isUndelayed &&
            (await this.#context.layout.writable(LAYOUT_OF.orphanScans))
          )
            await requestOrphanScan(table, tombstone.streamId);
          await sweepTombstone(this.#context, tombstone);
        },
      }),
    );
    const { expiries = [], others = [] } = Object.groupBy(
      await findDue(table, nowMs),
      ({ kind }) => (kind === 'expiry' ? 'expiries' : 'others'),
    );
    const batched = expiries
      .filter((item) => !this.#failed.has(idOf(item)))
      .sort((a, b) => a.dueMs - b.dueMs)
      .slice(0, EXPIRIES_PER_BATCH);
    const batch = new ExpiryBatch(this.#context, batched);
    const items = [...others, ...batched].map((item) => ({
      id: idOf(item),
      kind: item.kind,
      streamId: item.streamId,
      dueMs: item.dueMs,
      perform: () => this.#perform(item, batch),
    }));
    return [...tombstones, ...items];
  }

  async #perform(item: DueItem, batch: ExpiryBatch): Promise<void> {
    const { kind } = item;
    const context = this.#context;
    if (kind === 'super_stream') {
      await sweepSuperStream(context, item);
      await deleteDue(context.table, item);
      return;
    }
    if (kind === 'express') {
      if (await flushExpress(context, item)) await deleteDue(context.table, item);
      return;
    }
    if (kind === 'expiry') return await this.#expire(item, batch);
    if (kind === 'consumers') return await this.#evictConsumers(item);
    if (isDerived(kind)) return await this.#derive(item);
    await this.#workOnTail(item, kind);
  }

  /** Order matters: reschedule, bump the work version, then delete the task (PROTOCOL R14). */
  async #workOnTail(item: DueItem, kind: TailWork): Promise<void> {
    const { streamId } = item;
    const context = this.#context;
    const stream = await context.streams.loadById(streamId);
    if (stream !== undefined) {
      const { againMs, workVersion, isWaiting } = await WORK[kind](context, stream);
      if (workVersion !== undefined) this.#trimmed.add(streamId);
      if (isWaiting) return void this.#waiting.add(idOf(item));
      if (againMs !== undefined) await putDue(context, { kind, streamId, dueMs: againMs });
      // New work may rely on this item, so keep it if the version changed.
      if (!(await endWork(context, stream, workVersion ?? stream.tail.workVersion))) return;
    }
    await deleteDue(context.table, item);
  }

  async #expire(item: DueItem, batch: ExpiryBatch): Promise<void> {
    if (!(await batch.perform(item))) return;
    this.#expired++;
    this.#trimmed.add(item.streamId);
  }

  /** Takes one step, so that other streams and packing get their turns. A task for drafts stays while more is left. */
  async #derive(item: DueItem): Promise<void> {
    const context = this.#context;
    const stream = await context.streams.loadById(item.streamId);
    if (stream !== undefined) {
      if (item.kind === 'keys') await indexKeys(context, stream);
      else if (await draftSegment(context, stream)) return;
    }
    await deleteDue(context.table, item);
  }

  /** A concurrent write beyond the limit rewrites this task (PROTOCOL R16). */
  async #evictConsumers(item: DueItem): Promise<void> {
    const stream = await this.#context.streams.loadById(item.streamId);
    const isKept = stream === undefined || (await evictConsumers(this.#context, stream));
    if (isKept) await deleteDue(this.#context.table, item);
  }

  #report(): WorkReport {
    const nowMs = this.#context.clock.nowMs();
    const oldest = this.#left.values().find(({ kind }) => !isDerived(kind));
    const oldestMs = Math.min(nowMs, oldest?.dueMs ?? nowMs, ...this.#failed.values());
    return {
      done: this.#done,
      failed: this.#failed.size,
      overdueMs: nowMs - oldestMs,
      trimmed: [...this.#trimmed],
      ...(this.#expired > 0 && { expired: this.#expired }),
    };
  }
}

async function applySettings(context: AwsContext, stream: CachedStream): Promise<WorkDone> {
  if (deleteAfterMs(stream.name, stream.settings)) await scheduleExpiry(context, stream);
  const isKept = await applyChangedLimit(context, stream);
  const done = await maintainSegments(context, stream);
  return isKept ? done : { ...done, againMs: context.clock.nowMs() };
}

/** Advances the horizon past cancelled ids that are too old for any writer to be affected. */
async function expireCancelled(
  { table, clock, streams }: AwsContext,
  stream: CachedStream,
): Promise<WorkDone> {
  const nowMs = clock.nowMs();
  await advanceHorizon(table, stream, horizonAt(nowMs - GRACE_MS));
  const now = await streams.load(stream.name);
  return now !== undefined && now.tail.cancelled.length > 0 ? { againMs: laterMs(nowMs) } : {};
}

/**
 * Completes a task (PROTOCOL R14). An unchanged work version proves that no new work arrived, and
 * bumping it makes writers in flight schedule theirs again. Returns false if work may remain.
 */
export async function endWork(
  { table }: AwsContext,
  { name, tail }: CachedStream,
  workVersion: number,
): Promise<boolean> {
  const result = await table.update(
    {
      key: tailKey(name),
      update: 'SET #w = :ended',
      condition: '#i = :id AND #w = :work',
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

/**
 * Makes every call throw once the signal aborts, so multi-step work stops after its current step as
 * if the process had died. The wrapped methods must be asynchronous and not use `this`.
 */
function callsUntil<Part extends object>(part: Part, signal: AbortSignal): Part {
  return new Proxy(part, {
    get(target, name) {
      signal.throwIfAborted();
      return Reflect.get(target, name);
    },
  });
}
