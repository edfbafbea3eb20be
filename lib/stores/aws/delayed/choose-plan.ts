/** Chooses the messages and destinations of a shard's next plan (PROTOCOL R12). The caller stores and executes it. */
import { delayedIdAfter, dueMsOf } from '../../../core/delayed/delayed-id.ts';
import { COPIES_MAX, STREAM_BYTES_MAX } from '../../../core/delayed/release-plan.ts';
import { RoundRobin, type ServedPlan } from '../../../core/delayed/round-robin.ts';
import type { DueMessage, ReleaseOptions } from '../../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import { getAll } from '../shared/table-reads.ts';
import type { ShardEntry } from './bulk-item.ts';
import { raiseCutoff } from './cutoff-item.ts';
import type { LoadedTimer, RecordReader } from './due-messages.ts';
import { listDue, withinLimits } from './list-due.ts';
import { findAwaited, postponeAwaited } from './missing-bodies.ts';
import { coverageOf, type OpenPlan } from './shard-item.ts';
import { keyOfTimer, type StoredTimer } from './timer-item.ts';

/** Bounds the memory of one plan. As much again is read ahead. */
export const PLAN_BYTES_MAX = 8 * 1024 * 1024;
/** `deliver` hands a shard to an assistant once it is this late. */
const BACKLOG_MS = 1_000;

export interface ChosenPlan {
  readonly plan: Omit<OpenPlan, 'seq'>;
  readonly covered: readonly LoadedTimer[];
  /** The messages whose exchange cannot be read (SPEC L15). */
  readonly postponed: readonly DueMessage[] | undefined;
  /** Call once the plan is stored. */
  stored(): void;
}

/** One for each shard, for the life of the process. */
export class PlanChooser {
  readonly #context: AwsContext;
  readonly #shard: number;
  readonly #roundRobin = new RoundRobin();
  /** How far this process has raised the shard's cutoff. */
  #cutoffMs = Number.NEGATIVE_INFINITY;

  constructor(context: AwsContext, shard: number) {
    this.#context = context;
    this.#shard = shard;
  }

  /** Call if another process wrote the last plan. If that left a bulk overdue, it has just served that bulk's target. */
  continueRound({ id, bulk, targetId }: ShardEntry, nowMs: number): void {
    if (bulk === undefined || targetId === undefined || dueMsOf(id) > nowMs - BACKLOG_MS) return;
    this.#roundRobin.record(
      { bulkTargets: [targetId], lastDueMs: dueMsOf(id), isFull: true },
      nowMs,
    );
  }

  /** Returns undefined if a concurrent change has left nothing to plan, or if it has postponed messages instead. */
  async choose(
    options: ReleaseOptions,
    records: RecordReader,
  ): Promise<ChosenPlan | 'too_wide' | undefined> {
    const context = this.#context;
    const shard = this.#shard;
    const roundRobin = this.#roundRobin;
    const nowMs = options.nowMs();
    if (nowMs > this.#cutoffMs) this.#cutoffMs = await raiseCutoff(context, shard, nowMs);

    const countMax = Math.ceil(COPIES_MAX * context.memoryShare);
    const bytesMax = PLAN_BYTES_MAX * context.memoryShare;
    const before = delayedIdAfter(nowMs);
    const query = { shard, before, roundRobin, countMax, bytesMax: 2 * bytesMax };
    const { entries: listed, end } = await listDue(context, query);
    if (listed.length === 0) roundRobin.endRound();
    if (await missesPredecessor(context, listed)) return undefined;

    const next = withinOneCommit(withinLimits(listed, { countMax, bytesMax }));
    const { targetsMax = Number.POSITIVE_INFINITY } = options;
    if (new Set(next.map(({ message }) => message.target.id)).size > targetsMax) return 'too_wide';
    const loaded = await records.load(next, listed.slice(next.length));
    if (loaded === undefined || loaded.length === 0) return undefined;
    const awaited = await findAwaited(context, loaded);
    if (awaited.length > 0) {
      await postponeAwaited(context, awaited, { shard, nowMs });
      return undefined;
    }

    const { count, postponed, ...routed } = await options.plan(loaded.map(({ due }) => due));
    const covered = loaded.slice(0, count);
    const timers = covered.map(({ timer }) => timer);
    const isFull = count < listed.length || end < before;
    return {
      plan: { ...coverageOf(timers), ...routed },
      covered,
      postponed: postponed?.flatMap((index) => covered[index]?.due ?? []),
      stored: () => roundRobin.record({ ...servedBy(timers), isFull }, nowMs),
    };
  }
}

function servedBy(timers: readonly StoredTimer[]): Omit<ServedPlan, 'isFull'> {
  const last = timers.at(-1);
  return {
    bulkTargets: timers.filter(({ bulk }) => bulk).map(({ message }) => message.target.id),
    lastDueMs: last ? dueMsOf(last.message.id) : 0,
  };
}

/** A Query may see only part of a batch that is still committing. Releasing that part would reorder the batch. */
async function missesPredecessor(
  { table }: AwsContext,
  listed: readonly StoredTimer[],
): Promise<boolean> {
  const singles = listed.filter(({ bulk }) => bulk === undefined);
  const ids = new Set(singles.map(({ message }) => message.id));
  const unseen = singles.flatMap(({ previous, message: { target } }) =>
    previous === undefined || ids.has(previous) ? [] : [keyOfTimer({ id: previous, target })],
  );
  return (await getAll(table, unseen, 'transactGet')).length > 0;
}

/** A plan ends where a stream's commit is full, so it need not wait for the records after that. */
function withinOneCommit(timers: readonly StoredTimer[]): readonly StoredTimer[] {
  const sums = new Map<string, number>();
  const end = timers.findIndex(({ message: { target, bytes } }, at) => {
    const sum = (sums.get(target.id) ?? 0) + bytes;
    sums.set(target.id, sum);
    return at > 0 && sum > STREAM_BYTES_MAX;
  });
  return end < 0 ? timers : timers.slice(0, end);
}
