/**
 * Releases the due messages of every shard (PROTOCOL R12). It polls each shard, calls `releaseBatch` for as long as the
 * shard has work, and reports what is left. Failed work stays due.
 */

import { assert } from '../../../core/assert.ts';
import { dueMsOf } from '../../../core/delayed/delayed-id.ts';
import { unavailableError } from '../../../ports/store-error.ts';
import type { ReleaseOptions, ReleaseReport } from '../../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import { describeRemains, removeDanglingPointer } from '../restore/repair-bulks.ts';
import { TIMER_SHARDS } from '../shared/table-key.ts';
import type { PlanChooser } from './choose-plan.ts';
import { RecordReader } from './due-messages.ts';
import type { PlanOwnership } from './plan-ownership.ts';
import { pollShard, type ShardPoll } from './poll-shard.ts';
import { releaseBatch, type ShardRun } from './release-batch.ts';
import { timerIdOf } from './timer-item.ts';
import type { WakeFlags } from './wake-deliverer.ts';

/** Consecutive batches without progress before a release fails. A transaction in flight can cause a few. */
const STALLED_BATCHES_MAX = 10;
/** How soon a shard that another process is working on is read again. */
const YIELD_MS = 250;
/** How often an idle shard is read again while another is busy. */
const REVISIT_MS = 500;

interface ReleaseDependencies {
  readonly context: AwsContext;
  readonly flags: WakeFlags;
  /** By shard, what this process remembers between releases. */
  readonly shards: readonly { readonly chooser: PlanChooser; readonly ownership: PlanOwnership }[];
}

/** Releases from `options.shard`, or else from all shards concurrently. */
export async function releaseDelayed(
  dependencies: ReleaseDependencies,
  options: ReleaseOptions,
): Promise<ReleaseReport> {
  if (options.shard !== undefined)
    return await new ShardLoop(dependencies, options.shard, options).run();
  const { clock } = dependencies.context;
  const reports: ReleaseReport[] = [];
  const runs: Promise<void>[] = [];
  const idleSinceMs = new Map<number, number>();
  let released = 0;
  const start = async (shard: number) => {
    idleSinceMs.delete(shard);
    const report = await new ShardLoop(dependencies, shard, options).run(revisitIdle);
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

/** The batches of one shard in one release. */
class ShardLoop {
  readonly #run: ShardRun;
  readonly #flags: WakeFlags;
  /** The number of messages released so far. */
  #released = 0;
  /** Reads ahead and deletions of objects. No batch waits for them, but the release does. */
  #deferred: Promise<unknown> = Promise.resolve();

  constructor(
    { context, flags, shards }: ReleaseDependencies,
    shard: number,
    options: ReleaseOptions,
  ) {
    const remembered = shards[shard];
    assert(remembered !== undefined, () => `there is no shard ${shard}`);
    const defer = (work: Promise<unknown>) => {
      this.#deferred = Promise.allSettled([this.#deferred, work]).then(() => undefined);
    };
    const records = new RecordReader(context, defer);
    this.#run = { context, shard, options, records, defer, ...remembered };
    this.#flags = flags;
  }

  /** Releases batches until the shard is idle or taken, the release is aborted, or a batch throws. */
  async run(beforeBatch?: () => void): Promise<ReleaseReport> {
    const { context, shard, options } = this.#run;
    let poll: ShardPoll | undefined;
    try {
      for (let stalled = 0; ;) {
        const position = positionOf(poll);
        poll = await pollShard(context.table, shard);
        this.#flags.seen(poll.flagged);
        if (!this.#hasWork(poll)) return this.#report(poll);
        if (options.signal.aborted) return { ...this.#report(poll), isBehind: true };
        beforeBatch?.();
        stalled = positionOf(poll) === position ? stalled + 1 : 0;
        if (stalled >= STALLED_BATCHES_MAX) await this.#failStalled(poll);

        const batch = await releaseBatch(this.#run, poll);
        switch (batch.kind) {
          case 'released':
            this.#released += batch.released.messages;
            options.released(batch.released);
            continue;
          case 'changed':
            continue;
          case 'taken':
            return { ...this.#report(poll), nextDueMs: options.nowMs() + YIELD_MS };
          case 'tooWide':
            return { ...this.#report(poll), isBehind: true };
        }
      }
    } catch (error) {
      context.telemetry.error('release_failed', { shard, error });
      return { ...this.#report(poll), failed: 1 };
    } finally {
      await this.#deferred;
    }
  }

  /**
   * Fails the release, so that the stall is logged and the next attempt waits. If a partly restored bulk blocks the
   * shard, this first removes the bulk and counts its messages as lost (PROTOCOL R12b).
   */
  async #failStalled(poll: ShardPoll): Promise<never> {
    const { context, options } = this.#run;
    const { first } = poll;
    const lost = first && (await removeDanglingPointer(context.table, first));
    if (first === undefined || lost === undefined)
      throw unavailableError(
        `the release of delayed messages makes no progress at ${positionOf(poll)}`,
      );
    const oldestDueMs = dueMsOf(timerIdOf(first));
    const dropped = { unroutable: 0, target_deleted: 0 };
    options.released({ messages: lost, lost, oldestDueMs, dropped, stored: [] });
    throw unavailableError(describeRemains(first, lost));
  }

  #hasWork(poll: ShardPoll): boolean {
    const firstDueMs = firstDueMsOf(poll);
    return poll.hasPlan || (firstDueMs !== undefined && firstDueMs <= this.#run.options.nowMs());
  }

  /** Reports the released messages and the next due time. `poll` is undefined if the first poll failed. */
  #report(poll: ShardPoll | undefined): ReleaseReport {
    const firstDueMs = firstDueMsOf(poll);
    const leftMs = firstDueMs === undefined ? 0 : firstDueMs - this.#run.options.nowMs();
    return {
      released: this.#released,
      failed: 0,
      overdueMs: Math.max(0, -leftMs),
      ...(firstDueMs !== undefined && leftMs > 0 && { nextDueMs: firstDueMs }),
    };
  }
}

function firstDueMsOf(poll: ShardPoll | undefined): number | undefined {
  return poll?.first && dueMsOf(timerIdOf(poll.first));
}

/** Changes whenever any process makes progress on the shard. */
function positionOf(poll: ShardPoll | undefined): string | undefined {
  return poll && `version ${poll.version}, message ${poll.first && timerIdOf(poll.first)}`;
}
