/**
 * Group commit: appends that arrive during a commit are batched into the next one. Each lane runs one commit at a
 * time, which preserves order and ensures that a retry is evaluated after the original is durable (SPEC D6). Stores
 * that commit streams separately use one lane per stream.
 */
import type { CommitOutcome } from '../../core/log/commit-batch.ts';
import type { Append, LogStore } from '../../ports/log-store.ts';
import { isDiskFull } from '../../ports/store-error.ts';
import type { Waker } from '../../ports/waker.ts';

/** A commit delays later appends and keeps two copies of its records in memory. */
const COMMIT_APPENDS_MAX = 1_024;
const COMMIT_BYTES_MAX = 8 * 1024 * 1024;

export interface AppendQueue {
  /** Resolves once the append is rejected, deduplicated or durable. Throws if the commit fails. */
  submit(append: Append): Promise<CommitOutcome>;
}

interface Waiting {
  readonly append: Append;
  resolve(outcome: CommitOutcome): void;
  reject(error: unknown): void;
}

export interface AppendQueueOptions {
  readonly log: LogStore;
  readonly waker: Waker;
  /** Schedules `run` after the requests that have already arrived are read. */
  defer(run: () => void): void;
  /** Defaults to one lane for all streams. */
  readonly lanes?: 'one' | 'stream';
}

export function createAppendQueue(options: AppendQueueOptions): AppendQueue {
  const lanes = new Map<string, Lane>();
  const isPerStream = options.lanes === 'stream';
  return {
    submit: (append) =>
      new Promise((resolve, reject) => {
        const key = isPerStream ? append.stream : '';
        const lane = lanes.getOrInsertComputed(
          key,
          () => new Lane(options, () => lanes.delete(key)),
        );
        lane.add({ append, resolve, reject });
      }),
  };
}

class Lane {
  readonly #options: AppendQueueOptions;
  readonly #idle: () => void;
  #waiting: Waiting[] = [];
  #isRunning = false;

  /** Calls `idle` when the lane is empty. */
  constructor(options: AppendQueueOptions, idle: () => void) {
    this.#options = options;
    this.#idle = idle;
  }

  add(waiting: Waiting): void {
    this.#waiting.push(waiting);
    if (this.#isRunning) return;

    this.#isRunning = true;
    this.#options.defer(() => void this.#drain());
  }

  async #drain(): Promise<void> {
    while (this.#waiting.length > 0) {
      const count = groupSize(this.#waiting);
      const group = this.#waiting.slice(0, count);
      this.#waiting = this.#waiting.slice(count);
      await commitGroup(group, this.#options);
    }
    this.#isRunning = false;
    this.#idle();
  }
}

/** How many of the waiting appends go into the next commit; at least one. */
function groupSize(waiting: readonly Waiting[]): number {
  let bytes = 0;
  const excess = waiting.findIndex(({ append }, index) => {
    bytes += append.batch.records.length;
    return index > 0 && (bytes > COMMIT_BYTES_MAX || index >= COMMIT_APPENDS_MAX);
  });
  return excess < 0 ? waiting.length : excess;
}

/** Never rejects. A failure rejects each append's own promise. */
async function commitGroup(
  group: readonly Waiting[],
  { log, waker }: { readonly log: LogStore; readonly waker: Waker },
): Promise<void> {
  try {
    const outcomes = await log.commit(group.map(({ append }) => append));
    group.forEach(({ resolve, reject }, index) => {
      const outcome = outcomes[index];
      if (outcome === undefined)
        reject(new Error(`the commit returned no outcome for append ${index}`));
      else resolve(outcome);
    });
    for (const streamId of storedStreams(outcomes)) waker.wake(streamId);
  } catch (error) {
    // Dead letters may use space that the rest of the group may not (SPEC FD27).
    const mayFitAlone = group.length > 1 && isDiskFull(error);
    for (const waiting of group) {
      if (mayFitAlone && waiting.append.isDeadLetter) await commitGroup([waiting], { log, waker });
      else waiting.reject(error);
    }
  }
}

function storedStreams(outcomes: readonly CommitOutcome[]) {
  const stored = outcomes.filter((outcome) => outcome.kind === 'stored');
  return new Set(stored.map(({ streamId }) => streamId));
}
