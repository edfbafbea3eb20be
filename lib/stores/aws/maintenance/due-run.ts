/**
 * One run over due maintenance tasks. Each listed sequence waits in its lane, and takes one step of each of its tasks. A
 * later listing finds whatever is left, and queues it behind the others.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import type { AssistReport, TaskShare } from '../../../ports/assistants.ts';
import type { WorkReport } from '../../../ports/maintenance.ts';
import type { AwsContext } from '../aws-context.ts';
import { EXPIRIES_PER_BATCH, ExpiryBatch } from '../expiry/expire-streams.ts';
import { ThrottledDeletion } from '../shared/objects.ts';
import type { DueItem } from './due-work.ts';
import { type DueTask, idOf, isDerived, type ListTasks, sequenceOf } from './list-tasks.ts';
import { createPageTurns, withPageTurns } from './page-turns.ts';
import { PartitionRetention } from './partition-retention.ts';
import { isDuplicate, performTask, type TaskInput } from './perform-task.ts';
import { contextUntil } from './run-context.ts';

/** The sequences that each lane works on at once. Lanes run side by side, so a backlog in one delays no other. */
const LANES = {
  flushes: 32,
  /** Each may build a piece in memory. Large pieces take turns. */
  segments: 8,
  cleanup: 32,
  /** Leaves most of the registry's write capacity to requests. */
  expiry: 8,
  /** Also key indexes. */
  drafts: 8,
} as const;

/** A lane lists again when it has done its sequences, but waits no longer than this for the slowest. */
const RELIST_WAIT_MS = 2_000;
/** More than an assistant can do in a run. It keeps an event within Lambda's limit of 6 MB. */
const SHARED_TASKS_MAX = 10_000;
/** Other tasks wait for a stream's packing only this far into a run, because that of a busy stream never pauses. */
const FOLLOW_MS_MAX = 2_000;

type Lane = keyof typeof LANES;

export interface Sequence {
  readonly name: string;
  readonly lane: Lane;
  /** The tasks that have yet to take their step, oldest first. */
  readonly tasks: Set<DueTask>;
  readonly expiries: ExpiryBatch;
}

interface LaneState {
  readonly queued: Set<Sequence>;
  readonly running: Map<
    Sequence,
    { readonly stop: AbortController; readonly ended: Promise<void> }
  >;
}

export interface Progress {
  readonly unfinished: readonly Sequence[];
  /** The number of sequences that have ended, and have not been listed again. */
  readonly finished: number;
}

export class DueRun {
  readonly #context: AwsContext;
  readonly #listTasks: ListTasks;
  readonly #signal: AbortSignal;
  readonly #beganMs: number;
  readonly #pageTurns = createPageTurns();
  readonly #lanes = new Map<Lane, LaneState>();
  /** The sequences that are queued or running, by name. */
  readonly #unfinished = new Map<string, Sequence>();
  /** The names of the sequences that assistants have taken for the rest of the run. */
  readonly #handedOver = new Set<string>();
  /** The names of the sequences that ended since the latest listing began, which may still show their tasks. */
  readonly #endedSinceListing = new Set<string>();
  readonly #ended = new Set<string>();
  /** The ids of failed and waiting tasks. They stay due, but are not tried again in this run. */
  readonly #setAside = new Set<string>();
  /** A function must not return before all of these have ended. */
  readonly #pending = new Set<Promise<void>>();
  readonly #errors: unknown[] = [];
  readonly #listing = { isRunning: false, isWanted: false, withTombstones: true };
  #cancelRelist: (() => void) | undefined;
  readonly #totals = { done: 0, failed: 0, expired: 0, overdueMs: 0 };
  readonly #failedTasks: DueTask[] = [];
  readonly #trimmed = new Set<StreamId>();
  readonly #partitions: PartitionRetention;

  constructor(context: AwsContext, listTasks: ListTasks, signal: AbortSignal) {
    this.#context = context;
    this.#listTasks = listTasks;
    this.#signal = signal;
    this.#beganMs = context.clock.elapsedMs();
    this.#partitions = new PartitionRetention(context, { signal, trimmed: this.#trimmed });
  }

  async run(): Promise<WorkReport> {
    const stopAll = (): void => {
      for (const { running } of this.#lanes.values())
        for (const { stop } of running.values()) stop.abort();
    };
    this.#signal.addEventListener('abort', stopAll);
    this.#requestListing();
    while (this.#pending.size > 0) await Promise.all(this.#pending);
    this.#signal.removeEventListener('abort', stopAll);
    this.#cancelRelist?.();
    if (this.#errors.length > 0) throw this.#errors[0];
    return this.#report();
  }

  progress(): Progress {
    const finished = this.#ended.difference(this.#unfinished).size;
    return { unfinished: [...this.#unfinished.values()], finished };
  }

  /** Interrupts the sequences, and sends them once they have ended their leases. Without a report, they continue here. */
  handOver(
    sequences: readonly Sequence[],
    send: (share: TaskShare) => Promise<AssistReport | undefined>,
  ): void {
    const stopping = sequences.map((sequence) => this.#withdraw(sequence));
    void this.#track(async () => {
      await Promise.all(stopping);
      const left = sequences.filter(({ tasks }) => tasks.size > 0);
      const report = left.length > 0 ? await send(shareOf(left)) : undefined;
      if (report !== undefined) return this.#addReport(report);
      for (const sequence of left) this.#enqueue(sequence);
      this.#startQueued();
    });
  }

  async #withdraw(sequence: Sequence): Promise<void> {
    const { queued, running } = this.#lane(sequence.lane);
    this.#handedOver.add(sequence.name);
    this.#unfinished.delete(sequence.name);
    queued.delete(sequence);
    const attempt = running.get(sequence);
    attempt?.stop.abort();
    await attempt?.ended;
  }

  #enqueue(sequence: Sequence): void {
    this.#handedOver.delete(sequence.name);
    this.#unfinished.set(sequence.name, sequence);
    this.#lane(sequence.lane).queued.add(sequence);
  }

  #startQueued(): void {
    for (const [lane, { queued, running }] of this.#lanes) {
      for (const sequence of queued) {
        if (running.size === this.#widthOf(lane) || this.#signal.aborted) break;
        queued.delete(sequence);
        const stop = new AbortController();
        const ended = this.#track(async () => {
          await this.#runSequence(sequence, stop.signal);
          running.delete(sequence);
          this.#continueLane(lane);
        });
        running.set(sequence, { stop, ended });
      }
    }
  }

  /** A flush uses up to 32 connections, whose memory a small function lacks. Four flushes use all the CPU time of 512 MB. */
  #widthOf(lane: Lane): number {
    if (lane !== 'flushes') return LANES[lane];
    return Math.ceil(LANES.flushes * this.#context.memoryShare ** 3);
  }

  #continueLane(lane: Lane): void {
    const { queued, running } = this.#lane(lane);
    if (queued.size > 0) this.#startQueued();
    else if (running.size === 0) this.#requestListing();
    else this.#listSoon();
  }

  #listSoon(): void {
    this.#cancelRelist ??= this.#context.clock.alarm(RELIST_WAIT_MS, () => this.#requestListing());
  }

  async #runSequence(sequence: Sequence, signal: AbortSignal): Promise<void> {
    const { name, tasks, expiries } = sequence;
    const context = this.#contextOf(sequence.lane, signal);
    const hasTombstone = tasks.values().some(({ kind }) => kind === 'tombstone');
    for (const task of tasks) {
      if (signal.aborted) return;
      const duplicates = [...tasks].filter((other) => isDuplicate(other, task));
      if (!(await this.#attempt(context, { task, duplicates, expiries }))) return;
      for (const one of [task, ...duplicates]) tasks.delete(one);
    }
    this.#unfinished.delete(name);
    // A sequence that ends just as it is handed over is not sent.
    this.#handedOver.delete(name);
    this.#endedSinceListing.add(name);
    this.#ended.add(name);
    this.#listing.withTombstones ||= hasTombstone;
  }

  #contextOf(lane: Lane, signal: AbortSignal): AwsContext {
    const context = contextUntil(this.#context, signal);
    if (lane === 'segments') return { ...context, partitionSharing: this.#partitions.sharing() };
    if (lane !== 'cleanup') return context;
    return { ...context, table: withPageTurns(context.table, this.#pageTurns) };
  }

  /** Returns false if the task was interrupted. */
  async #attempt(context: AwsContext, input: TaskInput): Promise<boolean> {
    const { task, duplicates } = input;
    const covered = [task, ...duplicates];
    try {
      const outcome = await performTask(context, input);
      this.#totals.done += covered.length;
      if (outcome.isExpired) this.#totals.expired++;
      if (outcome.isExpired || outcome.isTrimmed) this.#trimmed.add(task.streamId);
      if (outcome.isWaiting) this.#putAside(covered);
    } catch (error) {
      if (context.signal?.aborted) return false;
      this.#failedTasks.push(task);
      this.#putAside(covered);
      this.#logFailure(task, error);
    }
    return true;
  }

  /** A throttled deletion is no fault, because the next run continues it. It still counts as late. */
  #logFailure({ streamId }: DueTask, error: unknown): void {
    const { telemetry } = this.#context;
    if (error instanceof ThrottledDeletion) {
      telemetry.warn('deletion_throttled', { stream_id: streamId });
      return;
    }
    this.#totals.failed++;
    telemetry.error('maintenance_failed', { stream_id: streamId, error });
  }

  #putAside(tasks: readonly DueTask[]): void {
    for (const task of tasks) this.#setAside.add(idOf(task));
  }

  /** One listing runs at a time. A request during it is served by another. */
  #requestListing(): void {
    const listing = this.#listing;
    this.#cancelRelist?.();
    this.#cancelRelist = undefined;
    listing.isWanted = true;
    if (listing.isRunning) return;
    listing.isRunning = true;
    void this.#track(async () => {
      try {
        while (listing.isWanted && !this.#signal.aborted) await this.#list();
      } finally {
        listing.isRunning = false;
      }
    });
  }

  async #list(): Promise<void> {
    const { withTombstones } = this.#listing;
    this.#listing.isWanted = false;
    this.#listing.withTombstones = false;
    this.#endedSinceListing.clear();
    const context = contextUntil(this.#context, this.#signal);
    const listed = await this.#listTasks(context, { withTombstones });
    const open = listed.filter((task) => !this.#setAside.has(idOf(task)));
    const isEarly = context.clock.elapsedMs() - this.#beganMs < FOLLOW_MS_MAX;
    const ready = isEarly ? withoutFollowers(open) : open;
    if (ready.length < open.length) this.#listSoon();
    const due = ready.filter((task) => this.#isNew(task)).sort((a, b) => a.dueMs - b.dueMs);
    // A second batch would repeat the first one's search for references beside it.
    const batchSize = this.#lane('expiry').running.size > 0 ? 0 : EXPIRIES_PER_BATCH;
    const batched = due.filter(isExpiry).slice(0, batchSize);
    const expiries = new ExpiryBatch(context, batched);
    const others = due.filter((task): boolean => !isExpiry(task));
    for (const [name, tasks] of Map.groupBy([...others, ...batched], sequenceOf))
      this.#enqueue({ name, lane: laneOf(tasks), tasks: new Set(tasks), expiries });
    this.#startQueued();
  }

  #isNew(task: DueTask): boolean {
    const name = sequenceOf(task);
    const isTaken = this.#unfinished.has(name) || this.#handedOver.has(name);
    return !isTaken && !this.#endedSinceListing.has(name);
  }

  #lane(lane: Lane): LaneState {
    return this.#lanes.getOrInsert(lane, { queued: new Set(), running: new Map() });
  }

  #track(work: () => Promise<void>): Promise<void> {
    const ended = work()
      .catch((error: unknown) => {
        if (!this.#signal.aborted) this.#errors.push(error);
      })
      .finally(() => this.#pending.delete(ended));
    this.#pending.add(ended);
    return ended;
  }

  #addReport({ done, failed, overdueMs }: AssistReport): void {
    const totals = this.#totals;
    totals.done += done;
    totals.failed += failed;
    totals.overdueMs = Math.max(totals.overdueMs, overdueMs);
  }

  #report(): WorkReport {
    const nowMs = this.#context.clock.nowMs();
    const { done, failed, expired, overdueMs } = this.#totals;
    const left = this.#unfinished.values().flatMap(({ tasks }) => tasks);
    const late = [...left.filter(({ kind }) => !isDerived(kind)), ...this.#failedTasks];
    return {
      done,
      failed,
      overdueMs: late.reduce((most, task) => Math.max(most, nowMs - lateSinceMs(task)), overdueMs),
      trimmed: [...this.#trimmed],
      ...(expired > 0 && { expired }),
    };
  }
}

/** Removal and indexing go after the stream's sealing and packing, so that they cover its results. */
function withoutFollowers(tasks: readonly DueTask[]): readonly DueTask[] {
  const packing = new Set(
    tasks.flatMap(({ kind, streamId }) => (kind === 'segments' ? streamId : [])),
  );
  return tasks.filter(
    ({ kind, streamId }) => !(packing.has(streamId) && (kind === 'removal' || kind === 'keys')),
  );
}

function isExpiry(task: DueTask): task is DueItem {
  return task.kind === 'expiry';
}

function laneOf(tasks: readonly DueTask[]): Lane {
  if (tasks.some(({ kind }) => kind === 'express')) return 'flushes';
  if (tasks.some(isExpiry)) return 'expiry';
  if (tasks.some(({ kind }) => isDerived(kind))) return 'drafts';
  return tasks.some(({ kind }) => kind === 'segments') ? 'segments' : 'cleanup';
}

function lateSinceMs(task: DueTask): number {
  const sinceMs = task.kind === 'tombstone' ? undefined : task.sinceMs;
  return Math.min(task.dueMs, sinceMs ?? task.dueMs);
}

/** Every sequence keeps at least its oldest task. */
function shareOf(sequences: readonly Sequence[]): TaskShare {
  const tasksMax = Math.ceil(SHARED_TASKS_MAX / sequences.length);
  return sequences.map(({ tasks }) => tasks.values().take(tasksMax).map(idOf).toArray());
}
