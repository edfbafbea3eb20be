/**
 * Releases due messages per shard (PROTOCOL R12). A plan is stored before any delivery, and any
 * process that finds it executes it. Each message is therefore released once despite crashes and
 * concurrency. Failed work stays due.
 */

import { delayedIdAfter, dueMsOf, storedDelayedId } from '../../core/delayed/delayed-id.ts';
import { RELEASED_MAX, STREAM_BYTES_MAX } from '../../core/delayed/release-plan.ts';
import { unavailableError } from '../../ports/store-error.ts';
import type { ReleaseOptions, ReleaseReport } from '../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import { numberOf, textOf } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { shardKey, TIMER_SHARDS, timerKey, timerPartition } from '../shared/table-key.ts';
import { getAll, queryAll, queryPages } from '../shared/table-reads.ts';
import { awaitTracked } from '../shared/transaction-visibility.ts';
import {
  describeRemains,
  loadBulk,
  pendingTimers,
  pointedBulk,
  removeDanglingPointer,
} from './bulk-item.ts';
import { type LoadedTimer, RecordReader } from './due-messages.ts';
import { executePlan, executeStep, storePlan } from './execute-plan.ts';
import { BEYOND_IDS, FIRST_ID } from './list-delayed.ts';
import { decodeShard, newShard, type OpenPlan, planUpdate, progressUpdate } from './shard-item.ts';
import { byId, decodeTimer, type StoredTimer } from './timer-item.ts';
import type { WakeFlags } from './wake-deliverer.ts';

/** Bounds the memory of one plan, which always takes at least one message. */
const BYTES_MAX = 8 * 1024 * 1024;
/** A plan and the records that are read while it runs. */
const LISTED_BYTES_MAX = 2 * BYTES_MAX;

/** Each bulk in a plan costs reads of its index and a transaction. */
const BULKS_MAX = 10;

/** A transaction in flight can make a few batches come up empty. */
const STALLED_BATCHES_MAX = 10;

export interface ReleaseDependencies {
  readonly context: AwsContext;
  readonly flags: WakeFlags;
  /** By shard, the last plan that this process wrote or found open, and when it may execute it on the elapsed clock. */
  readonly plans: Map<
    number,
    { readonly seq: number; readonly reports?: number; readonly fromMs: number }
  >;
}

/** Executing another process's plan only repeats its writes, unless it has stopped. So processes divide the shards. */
const TAKEOVER_MS = 1_500;
/** A report rewrites the shard's item, so most plans should end before the first. */
const REPORT_MS = 750;
/** How soon a shard that another process is working on is read again. */
const YIELD_MS = 250;

/** How often an idle shard is read again while another is busy. */
const REVISIT_MS = 500;

export async function releaseDelayed(
  dependencies: ReleaseDependencies,
  options: ReleaseOptions,
): Promise<ReleaseReport> {
  if (options.shard !== undefined)
    return await new ShardRun(dependencies, options.shard, options).run();
  const { clock } = dependencies.context;
  const reports: ReleaseReport[] = [];
  const runs: Promise<void>[] = [];
  const idleSinceMs = new Map<number, number>();
  let released = 0;
  const start = async (shard: number) => {
    idleSinceMs.delete(shard);
    const report = await new ShardRun(dependencies, shard, options).run(revisitIdle);
    reports[shard] = report;
    released += report.released;
    if (report.failed === 0) idleSinceMs.set(shard, clock.elapsedMs());
  };
  // A shard that always has work must not keep the others from being read again.
  const revisitIdle = () => {
    for (const [shard, sinceMs] of idleSinceMs)
      if (clock.elapsedMs() - sinceMs >= REVISIT_MS) runs.push(start(shard));
  };
  for (let shard = 0; shard < TIMER_SHARDS; shard++) runs.push(start(shard));
  // The list grows while it is awaited.
  for (const run of runs) await run;
  const next = reports.flatMap(({ nextDueMs }) => nextDueMs ?? []);
  return {
    released,
    failed: reports.reduce((sum, { failed }) => sum + failed, 0),
    overdueMs: Math.max(...reports.map(({ overdueMs }) => overdueMs)),
    ...(next.length > 0 && { nextDueMs: Math.min(...next) }),
  };
}

interface ShardSummary {
  /** The shard's item, if it has an open plan. */
  readonly plan?: Item;
  readonly firstDueMs: number | undefined;
  readonly first?: Item | undefined;
  /** Changes whenever any process makes progress on the shard. */
  readonly position?: string;
}

class ShardRun {
  readonly #context: AwsContext;
  readonly #flags: WakeFlags;
  readonly #plans: ReleaseDependencies['plans'];
  readonly #shard: number;
  readonly #options: ReleaseOptions;
  readonly #records: RecordReader;
  #released = 0;
  #deferred: Promise<unknown> = Promise.resolve();
  readonly #defer = (work: Promise<unknown>) => {
    this.#deferred = Promise.allSettled([this.#deferred, work]).then(() => undefined);
  };

  constructor(
    { context, flags, plans }: ReleaseDependencies,
    shard: number,
    options: ReleaseOptions,
  ) {
    this.#context = context;
    this.#flags = flags;
    this.#plans = plans;
    this.#shard = shard;
    this.#options = options;
    this.#records = new RecordReader(context, this.#defer);
  }

  async run(beforeBatch?: () => void): Promise<ReleaseReport> {
    let summary: ShardSummary = { firstDueMs: undefined };
    try {
      for (let stalled = 0; ; ) {
        const { position } = summary;
        summary = await this.#summarize();
        if (!this.#hasWork(summary)) return this.#report(summary, 0);
        if (this.#options.signal.aborted) break;
        beforeBatch?.();
        stalled = summary.position === position ? stalled + 1 : 0;
        if (stalled >= STALLED_BATCHES_MAX) await this.#unblock(summary);
        const outcome = await this.#releaseBatch(summary);
        if (outcome === 'too_wide') break;
        if (outcome === 'taken')
          return { ...this.#report(summary, 0), nextDueMs: this.#options.nowMs() + YIELD_MS };
      }
      return { ...this.#report(summary, 0), isBehind: true };
    } catch (error) {
      this.#context.telemetry.error('release_failed', { shard: this.#shard, error });
      return this.#report(summary, 1);
    } finally {
      await this.#deferred;
    }
  }

  /** Always fails, so that the fault is logged and the next attempt waits. */
  async #unblock({ first, firstDueMs = 0, position }: ShardSummary): Promise<never> {
    const lost = first && (await removeDanglingPointer(this.#context.table, first));
    if (first === undefined || lost === undefined)
      throw unavailableError(`the release of delayed messages makes no progress at ${position}`);
    const dropped = { unroutable: 0, target_deleted: 0 };
    this.#options.released({ messages: lost, lost, oldestDueMs: firstDueMs, dropped, stored: [] });
    throw unavailableError(describeRemains(first, lost));
  }

  /** Whether another process is probably still executing the plan. */
  #isOthers(item: Item | undefined): boolean {
    if (item === undefined) return false;
    const [seq, reports] = [numberOf(item, 'q'), item['t'] ? numberOf(item, 't') : 0];
    const nowMs = this.#context.clock.elapsedMs();
    const known = this.#plans.get(this.#shard);
    const isSame = known?.seq === seq && (known.fromMs === 0 || known.reports === reports);
    const fromMs = isSame ? known.fromMs : nowMs + TAKEOVER_MS;
    this.#plans.set(this.#shard, { seq, reports, fromMs });
    return nowMs < fromMs;
  }

  #hasWork({ plan, firstDueMs }: ShardSummary): boolean {
    return plan !== undefined || (firstDueMs !== undefined && firstDueMs <= this.#options.nowMs());
  }

  #report({ firstDueMs }: ShardSummary, failed: number): ReleaseReport {
    const leftMs = firstDueMs === undefined ? 0 : firstDueMs - this.#options.nowMs();
    return {
      released: this.#released,
      failed,
      overdueMs: Math.max(0, -leftMs),
      ...(firstDueMs !== undefined && leftMs > 0 && { nextDueMs: firstDueMs }),
    };
  }

  /** One read that only decides whether there is work. */
  async #summarize(): Promise<ShardSummary> {
    const items: Item[] = [];
    const range = { k: timerPartition(this.#shard), to: BEYOND_IDS, limit: 2 };
    for await (const page of queryPages(this.#context.table, range)) {
      items.push(...page);
      if (items.length >= 2) break;
    }
    const own = items.find((item) => item['v'] !== undefined);
    const first = items.find((item) => item['v'] === undefined);
    this.#flags.seen(this.#shard, own !== undefined && numberOf(own, 'w') > 0);
    return {
      ...(own?.['p'] && { plan: own }),
      firstDueMs: first && dueMsOf(storedDelayedId(textOf(first, 's'))),
      first,
      position: `version ${own ? numberOf(own, 'v') : 0}, message ${first && textOf(first, 's')}`,
    };
  }

  /** Reads the shard before the messages, or a plan completed in between would be repeated. */
  async #releaseBatch(summary: ShardSummary): Promise<'taken' | 'too_wide' | undefined> {
    if (this.#isOthers(summary.plan)) return 'taken';
    const { table } = this.#context;
    const item = await table.get(shardKey(this.#shard));
    const state = decodeShard(item);
    if (state.plan !== undefined)
      return this.#isOthers(item) ? 'taken' : await this.#execute(state.plan);

    await awaitTracked(this.#context, item);
    const listed = await this.#listDue();
    if (await this.#missesPredecessor(listed)) return;
    const next = withinOneCommit(withinOnePlan(listed, BYTES_MAX * this.#context.memoryShare));
    const { targetsMax = Number.POSITIVE_INFINITY } = this.#options;
    if (new Set(next.map(({ message }) => message.target.id)).size > targetsMax) return 'too_wide';
    const due = await this.#records.load(next, listed.slice(next.length));
    if (due === undefined || due.length === 0) return;
    const { count, postponed, ...routed } = await this.#options.plan(
      due.map(({ due: one }) => one),
    );
    const covered = due.slice(0, count);
    const ids = covered.map(({ timer }) => timer.message.id);
    const bulks = [...new Set(covered.flatMap(({ timer }) => timer.bulk ?? []))];
    const plan = { seq: state.seq + 1, ids, bulks, ...routed };
    if (item === undefined) await table.put(newShard(this.#shard, false), 'versioned');
    // Before the write, whose response may be lost.
    this.#plans.set(this.#shard, { seq: plan.seq, fromMs: 0 });
    const copies =
      postponed && this.#options.postpone(postponed.flatMap((index) => covered[index]?.due ?? []));
    if (await storePlan(this.#context, planUpdate(this.#shard, state, plan), copies))
      return await this.#execute(plan, covered);
    // The next summary shows whether it lost to a plan or to a cancellation.
    this.#plans.delete(this.#shard);
    return undefined;
  }

  async #execute(plan: OpenPlan, covered?: readonly LoadedTimer[]): Promise<undefined> {
    const execution = {
      shard: this.#shard,
      plan,
      nowMs: this.#options.nowMs(),
      progressed: this.#progressReporter(plan),
      defer: this.#defer,
      postpone: this.#options.postpone,
      ...(covered && { covered }),
    };
    const { sentThrough } = plan;
    const released = sentThrough
      ? await executeStep(this.#context, execution, { sentThrough, route: this.#options.plan })
      : await executePlan(this.#context, execution);
    if (released === undefined) return;
    // Only a step releases no message, and this process has then written the next plan.
    if (released.messages === 0) this.#plans.set(this.#shard, { seq: plan.seq + 1, fromMs: 0 });
    this.#released += released.messages;
    this.#options.released(released);
  }

  /** Best effort: without a report, another process only repeats the plan's writes. */
  #progressReporter({ seq }: OpenPlan): () => Promise<void> {
    const { clock, table } = this.#context;
    let reportedMs = clock.elapsedMs();
    return async () => {
      if (clock.elapsedMs() - reportedMs < REPORT_MS) return;
      reportedMs = clock.elapsedMs();
      await Promise.allSettled([table.update(progressUpdate(this.#shard, seq), 'hint')]);
    };
  }

  /** A Query may see only part of a batch that is still committing. Releasing that part would reorder the batch. */
  async #missesPredecessor(listed: readonly StoredTimer[]): Promise<boolean> {
    const ids = new Set(listed.map(({ message }) => message.id));
    const unseen = listed.flatMap(({ previous }) =>
      previous === undefined || ids.has(previous) ? [] : [timerKey(this.#shard, previous)],
    );
    return (await getAll(this.#context.table, unseen, 'transactGet')).length > 0;
  }

  /** Oldest first: the messages of a plan, and those to read ahead. */
  async #listDue(): Promise<readonly StoredTimer[]> {
    const { table } = this.#context;
    const timers: StoredTimer[] = [];
    // The list is complete below this id.
    let end = delayedIdAfter(this.#options.nowMs());
    let [items, bulks] = [0, 0];
    for await (const item of queryAll(
      table,
      { k: timerPartition(this.#shard), from: FIRST_ID, to: end },
      () => RELEASED_MAX - items,
    )) {
      items++;
      const key = pointedBulk(item);
      if (key === undefined) timers.push(decodeTimer(item));
      else if (bulks++ < BULKS_MAX)
        timers.push(
          ...(await pendingTimers(table, await loadBulk(table, key))).slice(0, RELEASED_MAX),
        );
      else {
        end = textOf(item, 's');
        break;
      }
    }
    return withinOnePlan(timers.sort(byId), LISTED_BYTES_MAX * this.#context.memoryShare).filter(
      ({ message }) => message.id < end,
    );
  }
}

/** The leading messages within the count and size limits of a plan. */
export function withinOnePlan(
  timers: readonly StoredTimer[],
  bytesMax = BYTES_MAX,
): readonly StoredTimer[] {
  let bytes = 0;
  return timers.slice(0, RELEASED_MAX).filter(({ message }, at) => {
    bytes += message.bytes;
    return at === 0 || bytes <= bytesMax;
  });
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
