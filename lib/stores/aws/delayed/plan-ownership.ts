/**
 * Decides whether this process executes a shard's open plan, or leaves it to another (PROTOCOL R12). Executing a plan
 * twice only repeats its writes, so a wrong decision costs requests or time, and never a message.
 */

import type { AwsContext } from '../aws-context.ts';
import { progressUpdate, type ShardProgress } from './shard-item.ts';

/** How long another process keeps its plan without a report of progress. Processes thereby divide the shards. */
const TAKEOVER_MS = 1_500;
/** The least time between reports. A report rewrites the shard's item, so most plans should end before the first. */
const REPORT_MS = 750;

/** The last plan that this process wrote or found open. */
type KnownPlan =
  | { readonly kind: 'none' }
  | { readonly kind: 'own'; readonly seq: number }
  | {
      readonly kind: 'other';
      readonly seq: number;
      readonly reports: number;
      /** When this process first saw that many reports, on the elapsed clock. */
      readonly sinceMs: number;
    };

/** One for each shard, for the life of the process. */
export class PlanOwnership {
  readonly #context: AwsContext;
  readonly #shard: number;
  #known: KnownPlan = { kind: 'none' };

  constructor(context: AwsContext, shard: number) {
    this.#context = context;
    this.#shard = shard;
  }

  /** Records that this process writes plan `seq`, so that it resumes that plan without waiting. */
  own(seq: number): void {
    this.#known = { kind: 'own', seq };
  }

  /** Undoes {@link own} after a conflict, because a plan with that number may be another process's. */
  disown(): void {
    this.#known = { kind: 'none' };
  }

  isOwn(seq: number): boolean {
    return this.#known.kind === 'own' && this.#known.seq === seq;
  }

  /** Whether another process is probably still executing an open plan. Each new plan or report restarts the wait. */
  isTaken({ hasPlan, seq, reports }: ShardProgress): boolean {
    if (!hasPlan || this.isOwn(seq)) return false;
    const known = this.#known;
    const nowMs = this.#context.clock.elapsedMs();
    const isUnchanged = known.kind === 'other' && known.seq === seq && known.reports === reports;
    const sinceMs = isUnchanged ? known.sinceMs : nowMs;
    this.#known = { kind: 'other', seq, reports, sinceMs };
    return nowMs < sinceMs + TAKEOVER_MS;
  }

  /**
   * Returns a function that tells other processes that plan `seq` is still being executed. It ignores a failure: without
   * the report, another process only takes the plan over.
   */
  progressReporter(seq: number): () => Promise<void> {
    const { clock, table } = this.#context;
    let reportedMs = clock.elapsedMs();
    return async () => {
      if (clock.elapsedMs() - reportedMs < REPORT_MS) return;
      reportedMs = clock.elapsedMs();
      await Promise.allSettled([table.update(progressUpdate(this.#shard, seq), 'hint')]);
    };
  }
}
